package rowstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// A segment is read in batches of readBatch rows. Payloads above readInline bytes are read singly.
const (
	readBatch  = 250
	readInline = 64 << 10
)

// segmentReader reads complete rows.
type segmentReader struct {
	st          *Store
	sc          scanner
	destination string
	others      []Column // all but the payload
}

// ReadSegment implements store.Retainer. Retained.Columns has every column except the payload,
// whether it is mapped or not. No connection is in use while yield runs.
func (s *Store) ReadSegment(ctx context.Context, segment store.Segment, yield func(store.Retained) error) error {
	if segment.Partition != "" { // only empty partitions are listed
		return nil
	}
	return s.retentionError("read expired events", s.readSegment(ctx, segment, yield))
}

func (s *Store) readSegment(ctx context.Context, segment store.Segment, yield func(store.Retained) error) error {
	rows, err := s.events.listedRows(segment)
	if err != nil {
		return err
	}
	r, err := s.newSegmentReader(ctx)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(rows, readBatch) {
		if err := r.each(ctx, batch, yield); err != nil {
			return explainLargeObject(err)
		}
	}
	return nil
}

// listedRow is a row as Segments found it.
type listedRow struct {
	text  string // of the ID
	id    any
	state store.State
}

func (e *events) listedRows(segment store.Segment) ([]listedRow, error) {
	states, err := listedStates(segment)
	if err != nil {
		return nil, err
	}
	rows := make([]listedRow, len(states))
	for i, text := range segment.Rows {
		id, ok := e.listedID(text)
		if !ok {
			return nil, store.ErrSegmentChanged
		}
		rows[i] = listedRow{text, id, states[i]}
	}
	return rows, nil
}

func (s *Store) newSegmentReader(ctx context.Context) (*segmentReader, error) {
	e := s.events
	columns, err := s.columns(ctx, e.Name) // some may have been added since Open
	if err != nil {
		return nil, err
	}
	r := &segmentReader{st: s, sc: scanner{events: e}, others: slices.DeleteFunc(columns, func(c Column) bool { return c.Name == e.Payload })}
	if e.native() {
		r.destination = nobodyYet
	}
	err = s.row(ctx, []any{&r.sc.number, &r.destination}, `select number, destination from {sources} where source = ?`, e.source)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	return r, nil
}

// completeRow is a row with the text of its other columns.
type completeRow struct {
	row
	columns map[string]*string
}

func (r *segmentReader) each(ctx context.Context, batch []listedRow, yield func(store.Retained) error) error {
	rows, err := r.fetch(ctx, batch, readInline)
	if err != nil {
		return err
	}
	var states map[string]store.State
	for i, listed := range batch {
		w := rows[listed.text]
		if w != nil && w.large {
			single, err := r.fetch(ctx, batch[i:i+1], everything)
			if err != nil {
				return err
			}
			w = single[listed.text]
		}
		if w == nil || w.large {
			return store.ErrSegmentChanged
		}
		if i == 0 || listed.state != batch[i-1].state {
			states = map[string]store.State{r.destination: listed.state}
		}
		if err := yield(store.Retained{Record: w.rec, States: states, Columns: w.columns}); err != nil {
			return err
		}
	}
	return nil
}

// fetch returns rows by the text of their IDs. A missing row is nil.
func (r *segmentReader) fetch(ctx context.Context, batch []listedRow, inline int) (map[string]*completeRow, error) {
	e := r.st.events
	var state sql.NullString
	values := make([]sql.NullString, len(r.others))
	terms, dest := []string{e.record, e.shownState()}, []any{&state}
	for i := range r.others {
		terms, dest = append(terms, e.columnText(&r.others[i])), append(dest, &values[i])
	}
	out, ids := make(map[string]*completeRow, len(batch)), make([]any, len(batch))
	for i, listed := range batch {
		out[listed.text], ids[i] = nil, listed.id
	}
	where, args := e.table+`.`+e.col(e.ID)+` between ? and ?`, []any{ids[0], ids[len(ids)-1]}
	if !denseIDs(args[0], args[1], len(ids)) {
		where, args = e.ids(ids)
	}
	to := r.sc.reader(dest...)
	err := r.st.rows(ctx, func(rows *sql.Rows) error {
		w := &completeRow{}
		if err := to.scan(rows, &w.row); err != nil {
			return err
		}
		duplicate, listed := out[w.rec.Row]
		if !listed {
			return nil
		}
		// An application can give the ID of a listed row to a new event.
		if _, finished := finishedStates[state.String]; !finished || to.unresolvedColumn.Valid || duplicate != nil {
			return store.ErrSegmentChanged
		}
		w.columns, out[w.rec.Row] = r.columnMap(values), w
		return nil
	}, `select `+strings.Join(terms, `, `)+` from `+e.byID+e.once+` where `+where, append([]any{inline}, args...)...)
	return out, err
}

// columnMap copies the values of r.others, in the format of store.Retained.Columns.
func (r *segmentReader) columnMap(values []sql.NullString) map[string]*string {
	columns, texts := make(map[string]*string, len(values)), make([]string, len(values))
	for i, v := range values {
		if texts[i] = v.String; !utf8.ValidString(v.String) {
			texts[i] = `\x` + hex.EncodeToString([]byte(v.String))
		}
		var value *string
		if v.Valid {
			value = &texts[i]
		}
		columns[r.others[i].Name] = value
	}
	return columns
}

var mysqlBinaryType = regexp.MustCompile(`^(\w*(binary|blob|point|linestring|polygon)|bit|geom|vector)`)

// columnText returns the value of a column in the format of store.Retained.Columns.
func (e *events) columnText(c *Column) string {
	col, prefix := e.table+`.`+e.col(c.Name), e.text(`\x`)
	switch {
	case e.kind == outrider.SQLite:
		return `case typeof(` + col + `) when 'blob' then ` + prefix + ` || lower(hex(` + col + `)) when 'real' then quote(` + col + `) else cast(` + col + ` as text) end`
	case e.kind == outrider.MySQL && mysqlBinaryType.MatchString(c.Type):
		return `concat(` + prefix + `, lower(hex(cast(` + col + ` as binary))))`
	case e.kind == outrider.MySQL && strings.HasPrefix(c.Type, "float"): // its own text has only six digits
		return `cast(` + col + ` + 0e0 as char)`
	case e.kind == outrider.MySQL:
		return `cast(` + col + ` as char)`
	case c.base == "bytea":
		return prefix + ` || encode(` + col + `, 'hex')`
	case c.base == "date" || c.Is("time"): // ISO 8601, regardless of DateStyle
		return `to_json(` + col + `) #>> '{}'`
	}
	return col + `::text`
}
