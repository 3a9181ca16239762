package rowstore

import (
	"context"
	"database/sql"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// row is one event as it was read.
type row struct {
	at      place
	size    int        // as of outrider.Record.Size
	large   bool       // the payload was left out
	x       *exception // nil: there is nothing more to say of it
	rec     outrider.Record
	version int64 // of the row, where it has one; or made1, where that is noted
	due     int64 // of the next try, as the table says; 0: nothing

	fingerprint int64 // of the content that was read; see fingerprint.go
	revision    int   // how often the content changed during a delivery
	confirmed   int   // the revision at which a delivery was last recorded
	number      int64 // of the outbox, when the row was read

	storedID   string // the value of the event ID column
	unreadable error  // names a cell that could not be converted; the row must not be sent
}

// scanner reads rows; number is the outbox's.
type scanner struct {
	*events
	number int64
}

// reader is where the rows of a query are read to, one after another.
type reader struct {
	scanner
	at                                                         *placed
	eventID, aggregateType, aggregateID, typ, key, contentType sql.NullString
	created, available, next, size                             sql.NullInt64
	version, contentHash                                       int64
	attempts                                                   int
	headers, payload                                           []byte
	more                                                       []sql.NullString // of HeaderColumns
	unresolvedColumn                                           sql.NullString
	dest                                                       []any
}

// reader is one for the columns of a record; extra are further ones.
func (s scanner) reader(extra ...any) *reader {
	c := &reader{scanner: s, at: s.placeDest(), more: make([]sql.NullString, len(s.HeaderColumns))}
	c.dest = append(c.at.dest(), &c.eventID, &c.aggregateType, &c.aggregateID, &c.typ, &c.key, &c.contentType, &c.created, &c.available,
		&c.version, &c.attempts, &c.next, &c.unresolvedColumn, &c.headers)
	for i := range c.more {
		c.dest = append(c.dest, &c.more[i])
	}
	c.dest = append(append(c.dest, &c.size, &c.payload), extra...)
	return c
}

// scan reads the one row of a query, or one of few.
func (s scanner) scan(rows *sql.Rows, out *row, extra ...any) error {
	return s.reader(extra...).scan(rows, out)
}

// scan reads a row. A payload beyond the query's argument was left out and is fetched by
// itself, so that what a claim takes in memory has a bound that does not depend on what was
// written.
func (c *reader) scan(rows *sql.Rows, out *row) error {
	if err := rows.Scan(c.dest...); err != nil {
		if out.unreadable, err = c.scanReadable(rows, err); err != nil {
			return err
		}
	}
	if c.unresolvedColumn.Valid {
		out.unreadable = c.unresolvedError(c.unresolvedColumn.String)
	}
	c.attempts = min(max(c.attempts, 0), math.MaxInt32-2) // callers add to it and store 32 bits
	rec := &out.rec
	out.at, out.due, out.storedID = c.at.place(), c.next.Int64, c.eventID.String
	out.fingerprint, out.number = c.contentHash, c.number
	id := c.idOf(out.at)
	rec.Row = idText(id)
	rec.ID = c.scanner.eventID(c.eventID, id)
	rec.AggregateType, rec.Type, rec.ContentType = c.read(c.AggregateType, c.aggregateType), c.read(c.Type, c.typ), c.contentType.String
	rec.AggregateID = c.read(c.AggregateID, c.aggregateID)
	rec.Key = rec.AggregateID
	if c.key.Valid {
		rec.Key = c.read(c.Key, c.key)
	}
	rec.Unordered = rec.Key == ""
	rec.Lane = laneOf(id, rec.Key)
	store.DecodeHeaders(c.headers, rec)
	for i, h := range c.HeaderColumns {
		header, column, _ := cutHeader(h)
		if !c.more[i].Valid {
			continue
		}
		if rec.Headers == nil {
			rec.Headers = map[string]string{}
		}
		rec.Headers[header] = c.read(column, c.more[i])
	}
	if c.created.Valid {
		rec.CreatedAt = time.UnixMicro(c.created.Int64).UTC()
	}
	if c.available.Valid {
		rec.AvailableAt = time.UnixMicro(c.available.Int64).UTC()
	}
	rec.Payload, rec.Attempts, out.version = c.payload, c.attempts, c.version
	out.size = rec.Size()
	if c.payload == nil && c.size.Int64 > 0 {
		out.size, out.large = out.size+int(c.size.Int64), true
	}
	return nil
}

// read is a column's value as a text. Sixteen bytes are a UUID.
func (e *events) read(column string, v sql.NullString) string {
	if c := e.columns[column]; c != nil && c.class == binaries && v.Valid {
		return idText([]byte(v.String))
	}
	return v.String
}

// placed reads the columns of a place.
type placed struct {
	values []value
}

func (e *events) placeDest() *placed {
	p := &placed{make([]value, len(e.order)+1)}
	for i, o := range e.order {
		p.values[i].class = placeClass(o.class)
	}
	p.values[len(e.order)].class = placeClass(e.id.class)
	return p
}

// placeClass is how a column is part of a place: as a number, or as its bytes.
func placeClass(c class) class {
	switch c {
	case integer, instants, naives:
		return integer
	}
	return texts
}

func (p *placed) dest() []any {
	out := make([]any, len(p.values), len(p.values)+16)
	for i := range p.values {
		out[i] = &p.values[i]
	}
	return out
}

func (p *placed) place() place {
	b := make([]byte, 0, 16)
	for i := range p.values {
		b = p.values[i].add(b, i == len(p.values)-1)
	}
	return place(b)
}

// laneOf is the lane of an event; unordered ones are spread by id.
func laneOf(id any, key string) int {
	if key != "" {
		return outrider.Lane(key)
	}
	if n, ok := id.(int64); ok {
		return int(uint64(n) % outrider.Lanes)
	}
	return outrider.Lane(idText(id))
}

// eventID is the text of an event's id. One that has none has the row's, or, where
// that is a number, a UUID of version 8 that is made of the outbox's number and the
// row's: the same each time, and not that of another outbox's event. See rowOf.
func (s scanner) eventID(id sql.NullString, row any) string {
	if id.Valid {
		return s.read(s.EventID, id)
	}
	n, ok := row.(int64)
	if !ok {
		return idText(row)
	}
	return madeID(s.number, n)
}

func madeID(number, row int64) string {
	var u [16]byte
	top := uint64(number)<<5 | uint64(row)>>62 // 59 bits of the one, 2 of the other
	binary.BigEndian.PutUint64(u[:8], top>>12<<16|0x8000|top&0xfff)
	binary.BigEndian.PutUint64(u[8:], 1<<63|uint64(row)&(1<<62-1))
	return uuidText(u[:])
}

// rowOf is the row whose event has an id that madeID made; 0: it made none.
func rowOf(number int64, u [16]byte) int64 {
	high := binary.BigEndian.Uint64(u[:8])
	top := high>>16<<12 | high&0xfff
	row := int64(top&3<<62 | binary.BigEndian.Uint64(u[8:])&(1<<62-1))
	if row <= 0 || madeID(number, row) != uuidText(u[:]) {
		return 0
	}
	return row
}

// most is how many rows one statement names: beyond some thousands a server gives up
// looking them up one by one.
const most = 5000

// fetch reads pending rows by their places, with payloads of up to so many bytes. The rows
// in inPlace may have the claimed status.
func (l *lease) fetch(ctx context.Context, ids, inPlace []place, inline int) (map[place]*row, error) {
	e := l.st.events
	out := make(map[place]*row, len(ids))
	var lastFlag []byte
	where, more := e.claimable(inPlace)
	for chunk := range slices.Chunk(ids, most) {
		in, args := e.in(chunk)
		columns, to := l.ses.deliveryReader(&lastFlag)
		err := l.st.rows(ctx, func(r *sql.Rows) error {
			w := &row{}
			if err := to.scan(r, w); err != nil {
				return err
			}
			out[w.at] = w
			return nil
		}, `select `+columns+` from `+e.byID+e.once+` where `+e.those(in, where), slices.Concat([]any{inline}, args, more)...)
		if err != nil {
			return nil, err
		}
	}
	return out, l.ses.checkRead(ctx, out, place(lastFlag))
}

// everything is a payload's size that none is beyond.
const everything = math.MaxInt32

// inline is up to which size payloads are read with their rows.
func inline(p store.ClaimParams) int { return min(max(p.MaxBytes/p.MaxRecords, 4<<10), everything) }

// payloads fetches what was left out of a claim's rows.
func (c *claim) payloads(ctx context.Context) error {
	var ids []place
	at := map[place]int{}
	for i := range c.rows {
		if r := &c.rows[i]; r.large {
			ids, at[r.at] = append(ids, r.at), i
		}
	}
	e, gone := c.l.st.events, map[place]bool{}
	for _, id := range ids {
		gone[id] = true
	}
	for chunk := range slices.Chunk(ids, most) {
		in, args := e.in(chunk)
		err := c.l.st.rows(ctx, func(r *sql.Rows) error {
			p := e.placeDest()
			var payload []byte
			err := r.Scan(append(p.dest(), &payload)...)
			if i, ok := at[p.place()]; ok { // in both: some rows may yet be dropped
				c.claim.Records[i].Payload = payload
				if payload == nil && e.readsLargeObjects(e.Payload) { // unlinked since the row was read
					c.rows[i].unreadable = e.unresolvedError(e.Payload)
				}
				delete(gone, p.place())
			}
			return err
		}, `select `+e.places()+`, `+e.content(e.Payload)+` from `+e.byID+` where `+in, args...)
		if err != nil {
			return fmt.Errorf("read payloads: %w", err)
		}
	}
	if len(gone) > 0 && !e.marks() { // whoever marks rows finds out then that they are gone
		c.l.mu.Lock()
		defer c.l.mu.Unlock()
		c.drop(gone)
	}
	return nil
}

// in is the condition for some rows of the events' table.
func (e *events) in(ids []place) (string, []any) {
	values := make([]any, len(ids))
	for i, p := range ids {
		values[i] = e.idOf(p)
	}
	return e.ids(values)
}

// ids is the same for ids as a query's arguments.
func (e *events) ids(values []any) (string, []any) {
	kind, _, _ := strings.Cut(e.id.Type, "(")
	switch {
	case e.id.class == integer:
		kind = "bigint"
	case kind == "character":
		kind = "bpchar"
	}
	return e.list(e.col(e.ID), kind, values)
}

// list is the condition that a column has one of some values, which are of one type.
// There has to be one. PostgreSQL takes them as an array of the column's type.
func (d *dialect) list(column, kind string, values []any) (string, []any) {
	switch {
	case d.kind != outrider.Postgres:
		return column + ` in ` + marks(1, len(values)), values
	case len(values) == 1: // any driver knows it
		return column + ` = ?::` + kind, values
	}
	var list any
	var of string
	switch values[0].(type) {
	case int64:
		of, list = `bigint`, all[int64](values)
	case []byte:
		of, list = `bytea`, all[[]byte](values)
	default:
		of, list = `text`, all[string](values)
	}
	// Behind a select: otherwise the planner looks at each value, which takes it about as
	// long as it takes to find the rows.
	return column + ` = any((select ?::` + of + `[])::` + kind + `[])`, []any{list}
}

// those is the condition for rows that are named and that something else holds for. The
// planner of PostgreSQL does not see through it: it would go through an index of all pending
// rows, say, and compare each with the list, while it takes the table for a small one.
func (d *dialect) those(in, where string) string {
	if d.kind == outrider.Postgres {
		return in + ` and coalesce(` + where + `, false)`
	}
	return in + ` and ` + where
}

func all[T any](values []any) []T {
	out := make([]T, len(values))
	for i, v := range values {
		out[i], _ = v.(T) // they are of one type
	}
	return out
}

// rowIDs is the condition for some rows of a table of the outbox's own.
func (d *dialect) rowIDs(ids []place) (string, []any) {
	values := make([]any, len(ids))
	for i, p := range ids {
		values[i] = []byte(p)
	}
	return d.list(`row_id`, `bytea`, values)
}
