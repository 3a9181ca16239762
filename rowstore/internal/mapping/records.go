package mapping

import (
	"cmp"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/usersql"
	"github.com/outrider-dev/outrider/store"
)

// AnySize is a payload limit that every payload is within.
const AnySize = math.MaxInt32

// maxRowLimit is the largest limit on attempts that the clients read from Outrider-Max-Attempts.
const maxRowLimit = 999_999_999

// Row is a row that was read as an event.
type Row struct {
	Key    SortKey
	Record outrider.Record
	// Size is the size of the record, including a payload that was omitted.
	Size int
	// Large means that the payload exceeded the query's limit and was omitted.
	Large bool
	// Unreadable names a value that could not be converted. The row must not be sent.
	Unreadable error
	// Unresolved means that the cause of Unreadable is a large object reference.
	Unresolved bool
	// Stale means that Records.Evaluate found the row deleted, or not to meet Spec.Where.
	Stale bool

	Version     int64  // the version column, or with ByNote the creation stamp
	NextAttempt int64  // in microseconds since 1970, or 0
	MaxAttempts int    // the task's own limit, or 0
	StoredID    string // the event ID column
	Number      int64  // of the outbox, when the row was read
	Fingerprint int64  // 0 unless the query selected it

	unevaluated unevaluated
}

// Records has the select lists from which a Reader makes rows. Evaluate must complete the rows.
type Records struct {
	// Full has one placeholder, for the largest payload to return. Omitting larger payloads bounds
	// the memory of a query. The table in FROM must be followed by Join.
	Full, Join string
	// Bare is Full without the payload, the headers and the placeholder.
	Bare string
	// Inputs lists the columns that a subquery must provide for Full.
	Inputs string
	// Stamp is the expression for the stamp in a derived event ID, or "" if the table needs none.
	Stamp string

	table       *Table
	times       *Times
	keys        *Keys
	fingerprint *Fingerprint
}

// joinedPayload is the column of Records.Join, with which PostgreSQL converts a payload only once.
const joinedPayload = `outrider_payload`

func newRecords(t *Table, times *Times, keys *Keys) *Records {
	r := &Records{table: t, times: times, keys: keys, Inputs: strings.Join(t.quoteAll(t.RecordColumns()), `, `)}
	r.Stamp = stampSQL(t, times)
	list := r.build(func(*usersql.Expression) bool { return false })
	r.Full, r.Bare, r.Join = list.full, list.bare, list.join
	if len(t.sql.values) > 0 { // Evaluate reads the content, with the limit that is selected in place of the size
		r.Full, r.Join = strings.TrimSuffix(list.bare, `null, null`)+`cast(? as `+t.Bigint()+`), null`, ``
	}
	return r
}

// selectLists are the values of Records.Full, Records.Bare and Records.Join.
type selectLists struct{ full, bare, join string }

// build returns select lists with the SQL expressions that evaluated accepts, and NULL for the others.
func (r *Records) build(evaluated func(*usersql.Expression) bool) (list selectLists) {
	t, times, content := r.table, r.times, Content{r.table}
	value := func(setting string, column func(string) string) string {
		switch x := t.sql.values[setting]; {
		case x == nil:
			return column(setting)
		case evaluated(x):
			return x.SQL
		}
		return `null`
	}
	text := func(setting string) string { return value(setting, t.Text) }
	key, version := t.Key, t.Number(t.Version)
	if t.Unordered {
		key = "="
	}
	if t.Delivered == ByNote {
		version = times.CreationStamp("")
	}
	head := []string{r.keys.Columns(), text(t.EventID), text(t.AggregateType), text(t.AggregateID), text(t.Type), text(key),
		text(t.ContentType), times.Micros(t.CreatedAt), times.WaitMicros(t.AvailableAt), version, t.Number(t.Attempts), times.WaitMicros(t.NextAttempt)}
	if name := t.LimitColumn(); name != "" {
		head = append(head, t.Quote(name))
	}
	if r.Stamp != `` {
		head = append(head, r.Stamp)
	}
	if x := t.sql.condition; x != nil {
		head = append(head, `case when `+x.Omitted()+` then 1 else 0 end`)
	}
	headers := []string{content.Unresolved(), value(t.Headers, content.Bytes)}
	for _, name := range t.headerSources() {
		headers = append(headers, text(name))
	}
	size, payload := `null`, `case when ? < 0 then 'x' end` // the placeholder is always present
	if bytes := value(t.Payload, content.Bytes); bytes != `null` {
		payload = bytes
		if t.Kind() == outrider.Postgres && (IsExpression(t.Payload) || strings.HasPrefix(t.Columns[t.Payload].Type, "json")) || content.ReadsLargeObjects(t.Payload) {
			list.join = ` cross join lateral (select ` + payload + ` as ` + joinedPayload + ` offset 0) once`
			payload = joinedPayload
		}
		size = `octet_length(` + payload + `)`
		payload = `case when ` + size + ` <= ? then ` + payload + ` end`
	}
	list.full = strings.Join(slices.Concat(head, headers, []string{size, payload}), `, `)
	list.bare = strings.Join(head, `, `) + strings.Repeat(`, null`, len(headers)+2)
	return list
}

// Each calls f for each row of a query that selects Full or Bare. It is for callers that do not
// use derived event IDs, because it does not know the outbox's number.
func (r *Records) Each(q sqldb.Querier, f func(*Row), query string, args ...any) error {
	var rows []*Row
	reader := r.Reader(0)
	err := sqldb.Repeat(func() error {
		rows = nil
		return q.Rows(func(result *sql.Rows) error {
			rows = append(rows, &Row{})
			return reader.Scan(result, rows[len(rows)-1])
		}, query, args...)
	})
	if err == nil {
		err = r.Evaluate(q, rows...)
	}
	if err != nil {
		return err
	}
	for _, row := range rows {
		f(row)
	}
	return nil
}

// Reread reads rows in any state, without large payloads, in the order of keys. A deleted row is the zero value.
func (r *Records) Reread(q sqldb.Querier, keys []SortKey) ([]Row, error) {
	const maxPayload = 4 << 10
	byID := make(map[SortKey]Row, len(keys))
	for chunk := range slices.Chunk(keys, MaxBatch) {
		in, args := r.keys.In(chunk)
		err := r.Each(q, func(found *Row) { byID[r.keys.IDKey(found.Key)] = *found },
			`select `+r.Full+` from `+r.table.ByID+r.Join+` where `+in, append([]any{maxPayload}, args...)...)
		if err != nil {
			return nil, err
		}
	}
	rows := make([]Row, len(keys))
	for i, key := range keys {
		rows[i] = byID[r.keys.IDKey(key)]
	}
	return rows, nil
}

// Reader scans the rows of one query that selects Records.Full or Records.Bare.
type Reader struct {
	// Number and Fingerprint are copied to each row. Add them to the destinations if the query selects them.
	Number, Fingerprint int64

	table     *Table
	keys      *Keys
	dest      []any
	evaluated bool // the query has the SQL expressions
	omitted   bool // the query has omitted Spec.Where for the row

	key                                                         KeyScanner
	eventID, aggregateType, aggregateID, eventType, orderingKey sql.NullString
	contentType, unresolved                                     sql.NullString
	created, available, next, limit, size                       sql.NullInt64
	version, stamp                                              int64
	attempts                                                    int
	headers, payload                                            []byte
	headerColumns                                               []sql.NullString
	headerNames                                                 []string
}

// Reader returns a Reader. number is the outbox's number, from which event IDs are derived. extra
// are the destinations of further columns.
func (r *Records) Reader(number int64, extra ...any) *Reader {
	s := &Reader{Number: number, table: r.table, keys: r.keys, key: r.keys.Scanner(), headerColumns: make([]sql.NullString, len(r.table.singleHeaders())), headerNames: r.table.singleHeaders()}
	s.dest = s.key.Dest(&s.eventID, &s.aggregateType, &s.aggregateID, &s.eventType, &s.orderingKey, &s.contentType, &s.created, &s.available,
		&s.version, &s.attempts, &s.next)
	if r.table.LimitColumn() != "" {
		s.Also(&s.limit)
	}
	if r.Stamp != `` && r.table.Kind() == outrider.SQLite {
		s.Also((*textHash)(&s.stamp))
	} else if r.Stamp != `` {
		s.Also(&s.stamp)
	}
	if r.table.sql.condition != nil {
		s.Also(&s.omitted)
	}
	s.Also(&s.unresolved, &s.headers)
	for i := range s.headerColumns {
		s.dest = append(s.dest, &s.headerColumns[i])
	}
	s.Also(&s.size, &s.payload)
	s.Also(extra...)
	return s
}

// Also adds the destinations of further columns.
func (s *Reader) Also(dest ...any) { s.dest = append(s.dest, dest...) }

// RowScanner is the current row of a query, such as that of *sql.Rows.
type RowScanner interface{ Scan(dest ...any) error }

// Scan reads the current row.
func (s *Reader) Scan(rows RowScanner, out *Row) error {
	if err := rows.Scan(s.dest...); err != nil {
		if out.Unreadable, err = s.scanReadable(rows, err); err != nil {
			return err
		}
	}
	if out.Unresolved = s.unresolved.Valid; out.Unresolved {
		out.Unreadable = Content{s.table}.UnresolvedError(s.unresolved.String)
	}
	out.Key, out.NextAttempt, out.StoredID = s.key.Key(), s.next.Int64, s.eventID.String
	out.Fingerprint, out.Number, out.Version, out.MaxAttempts = s.Fingerprint, s.Number, s.version, s.maxAttempts()
	s.fillRecord(&out.Record, s.keys.ID(out.Key))
	out.Size = out.Record.Size()
	if !s.evaluated {
		out.unevaluated = unevaluated{values: len(s.table.sql.values) > 0, payloadLimit: noContent, condition: s.omitted}
	}
	if out.Incomplete() {
		out.Unreadable = cmp.Or(out.Unreadable, errUnevaluated)
	}
	switch {
	case out.unevaluated.values && s.size.Valid:
		out.unevaluated.payloadLimit = int(s.size.Int64)
	case s.payload == nil && s.size.Int64 > 0:
		out.Size, out.Large = out.Size+int(s.size.Int64), true
	}
	return nil
}

// maxAttempts returns the value of Row.MaxAttempts. A limit that allows no attempt counts as NULL,
// because applications use 0 and -1 for "not set".
func (s *Reader) maxAttempts() int {
	if !s.limit.Valid {
		return 0
	}
	t, limit := s.table, min(s.limit.Int64, maxRowLimit)
	if t.MaxRetries != "" {
		limit++
	}
	if counter := t.Columns[t.Attempts]; counter != nil { // a higher limit would never be reached
		limit = min(limit, counter.MaxInteger)
	}
	return int(min(max(limit, 0), maxRowLimit))
}

func (s *Reader) fillRecord(rec *outrider.Record, id any) {
	t := s.table
	number, numeric := id.(int64)
	switch rec.Row = rowid.Format(id); {
	case s.eventID.Valid:
		rec.ID = s.text(t.EventID, s.eventID)
	case numeric:
		rec.ID = rowid.DeriveStamped(s.Number, number, s.stamp)
	default:
		rec.ID = rec.Row
	}
	rec.AggregateType, rec.Type, rec.ContentType = s.text(t.AggregateType, s.aggregateType), s.text(t.Type, s.eventType), s.contentType.String
	rec.AggregateID = s.text(t.AggregateID, s.aggregateID)
	rec.Key = rec.AggregateID
	if s.orderingKey.Valid {
		rec.Key = s.text(t.Key, s.orderingKey)
	}
	switch rec.Unordered = rec.Key == ""; {
	case !rec.Unordered:
		rec.Lane = outrider.Lane(rec.Key)
	case numeric:
		rec.Lane = int(uint64(number) % outrider.Lanes)
	default:
		rec.Lane = outrider.Lane(rec.Row)
	}
	store.DecodeHeaders(s.headers, rec)
	for i, value := range s.headerColumns {
		if !value.Valid {
			continue
		}
		header, column := splitHeader(s.headerNames[i])
		if header == "traceparent" && IsExpression(column) { // consumers of a plain column rely on header.traceparent
			rec.Traceparent = s.text(column, value)
			continue
		}
		if rec.Headers == nil {
			rec.Headers = map[string]string{}
		}
		rec.Headers[header] = s.text(column, value)
	}
	if s.created.Valid {
		rec.CreatedAt = time.UnixMicro(s.created.Int64).UTC()
	}
	if s.available.Valid {
		rec.AvailableAt = time.UnixMicro(s.available.Int64).UTC()
	}
	rec.Payload = s.payload
	rec.Attempts = min(max(s.attempts, 0), math.MaxInt32-2) // callers add to it and store 32 bits
}

// text formats the value of a column. Binary values are formatted like IDs.
func (s *Reader) text(column string, v sql.NullString) string {
	if c := s.table.Columns[column]; c != nil && c.Class == sqldb.Binary && v.Valid {
		return rowid.Format([]byte(v.String))
	}
	if x := s.table.sql.values[column]; x != nil && v.Valid && (x.Binary || !utf8.ValidString(v.String)) {
		return rowid.Format([]byte(v.String))
	}
	return v.String
}

// scanReadable scans a row again after Scan failed with cause. Numbers and times that cannot
// be converted are read as zero, and unreadable names such a column. If another column is at
// fault, err is cause.
func (s *Reader) scanReadable(rows RowScanner, cause error) (unreadable, err error) {
	t := s.table
	s.created, s.available, s.next, s.version, s.attempts = sql.NullInt64{}, sql.NullInt64{}, sql.NullInt64{}, 0, 0
	names := map[any]string{&s.created: t.CreatedAt, &s.available: t.AvailableAt, &s.next: t.NextAttempt, &s.version: t.Version, &s.attempts: t.Attempts,
		&s.limit: t.LimitColumn()}
	for i, dest := range s.dest {
		one := slices.Repeat([]any{new(any)}, len(s.dest))
		one[i] = dest
		if rows.Scan(one...) == nil {
			continue
		}
		name, ok := names[dest]
		if !ok {
			return nil, cause
		}
		if n, ok := dest.(*sql.NullInt64); ok {
			n.Valid = false
		}
		unreadable = fmt.Errorf("column %s does not contain a 64-bit integer", name)
	}
	return unreadable, nil
}
