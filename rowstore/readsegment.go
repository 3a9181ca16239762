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
	x, err := s.expiry(ctx, segment.Periods, strings.HasPrefix(segment.Token, payloadToken))
	if err != nil {
		return err
	}
	r, err := s.newSegmentReader(ctx)
	if err != nil {
		return err
	}
	var rows []agedRow
	err = s.reading(ctx, func(t *tx) (err error) {
		rows, err = x.recheck(t, segment, ``)
		return err
	})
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

func (r *segmentReader) each(ctx context.Context, batch []agedRow, yield func(store.Retained) error) error {
	rows, err := r.fetch(ctx, agedPlaces(batch), readInline)
	if err != nil {
		return err
	}
	for _, aged := range batch {
		w := rows[aged.at]
		if w != nil && w.large {
			single, err := r.fetch(ctx, []place{aged.at}, everything)
			if err != nil {
				return err
			}
			w = single[aged.at]
		}
		if w == nil || w.large {
			return store.ErrSegmentChanged
		}
		if err := yield(store.Retained{Record: w.rec, States: map[string]store.State{r.destination: aged.state}, Columns: w.columns}); err != nil {
			return err
		}
	}
	return nil
}

func (r *segmentReader) fetch(ctx context.Context, ids []place, inline int) (map[place]*completeRow, error) {
	e := r.st.events
	terms, values, dest := []string{e.record}, make([]*string, len(r.others)), make([]any, len(r.others))
	for i := range r.others {
		terms, dest[i] = append(terms, e.columnText(&r.others[i])), &values[i]
	}
	to, out := r.sc.reader(dest...), map[place]*completeRow{}
	in, args := e.in(ids)
	err := r.st.rows(ctx, func(rows *sql.Rows) error {
		w := &completeRow{columns: make(map[string]*string, len(values))}
		if err := to.scan(rows, &w.row); err != nil {
			return err
		}
		if to.unresolvedColumn.Valid || out[w.at] != nil {
			return store.ErrSegmentChanged
		}
		for i, v := range values {
			if v != nil && !utf8.ValidString(*v) {
				*v = `\x` + hex.EncodeToString([]byte(*v))
			}
			w.columns[r.others[i].Name] = v
		}
		out[w.at] = w
		return nil
	}, `select `+strings.Join(terms, `, `)+` from `+e.byID+e.once+` where `+in, append([]any{inline}, args...)...)
	return out, err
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
