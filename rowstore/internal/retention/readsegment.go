package retention

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// A segment is read in batches of readBatch rows. Payloads above readInline bytes are read singly.
const (
	readBatch  = 250
	readInline = 64 << 10
)

// segmentReader reads complete rows.
type segmentReader struct{ *archiveLayout }

// completeRow is a row with the text of its other columns.
type completeRow struct {
	mapping.Row
	columns map[string]*string
}

func readSegment(ctx context.Context, o *state.Outbox, segment store.Segment, yield func(store.Retained) error) error {
	rows, err := listedRows(o.Keys, segment)
	if err != nil {
		return err
	}
	layout, err := readArchiveLayout(ctx, o)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(rows, readBatch) {
		if err := (segmentReader{layout}).each(ctx, batch, yield); err != nil {
			return mapping.ExplainLargeObject(err)
		}
	}
	return nil
}

func (r segmentReader) each(ctx context.Context, batch []listedRow, yield func(store.Retained) error) error {
	rows, err := r.fetch(ctx, batch, readInline)
	if err != nil {
		return err
	}
	var states map[string]store.State
	for i, listed := range batch {
		row := rows[listed.text]
		if row != nil && row.Large {
			single, err := r.fetch(ctx, batch[i:i+1], mapping.AnySize)
			if err != nil {
				return err
			}
			row = single[listed.text]
		}
		if row == nil || row.Large {
			return store.ErrSegmentChanged
		}
		if i == 0 || listed.state != batch[i-1].state {
			states = map[string]store.State{r.destination: listed.state}
		}
		if key := row.columns[state.FailedKeyColumn]; key != nil && r.NativeTasks {
			row.Record.AggregateID = *key
		}
		if err := yield(store.Retained{Record: row.Record, States: states, Columns: row.columns}); err != nil {
			return err
		}
	}
	return nil
}

// fetch returns rows by the text of their IDs. A missing row is nil.
func (r segmentReader) fetch(ctx context.Context, batch []listedRow, maxPayload int) (map[string]*completeRow, error) {
	var shown sql.NullString
	values := make([]sql.NullString, len(r.others))
	terms, reader := []string{r.Records.Full, r.Where.ShownState}, r.Records.Reader(r.number, &shown)
	for i := range r.others {
		terms = append(terms, r.columnText(&r.others[i]))
		reader.Also(&values[i])
	}
	found, ids := make(map[string]*completeRow, len(batch)), make([]any, len(batch))
	for i, listed := range batch {
		found[listed.text], ids[i] = nil, listed.id
	}
	where, args := r.Qualified(r.ID)+` between ? and ?`, []any{ids[0], ids[len(ids)-1]}
	if !denseIDs(args[0], args[1], len(ids)) {
		where, args = r.Keys.InIDs(ids)
	}
	err := r.DB.Rows(ctx, func(rows *sql.Rows) error {
		row := &completeRow{}
		if err := reader.Scan(rows, &row.Row); err != nil {
			return err
		}
		duplicate, listed := found[row.Record.Row]
		if !listed {
			return nil
		}
		// An application can give the ID of a listed row to a new event.
		if _, finished := finishedStates[shown.String]; !finished || row.Unresolved || duplicate != nil {
			return store.ErrSegmentChanged
		}
		row.columns, found[row.Record.Row] = r.columnMap(values), row
		return nil
	}, `select `+strings.Join(terms, `, `)+` from `+r.ByID+r.Records.Join+` where `+where, append([]any{maxPayload}, args...)...)
	if err != nil {
		return nil, err
	}
	return found, r.evaluate(ctx, found)
}

// evaluate completes rows. One on which a SQL expression fails is archived without that value,
// because its columns are archived too.
func (r segmentReader) evaluate(ctx context.Context, found map[string]*completeRow) error {
	var rows []*mapping.Row
	for _, row := range found {
		if row != nil && row.Incomplete() {
			rows = append(rows, &row.Row)
		}
	}
	err := r.Records.Evaluate(r.DB.With(ctx), rows...)
	if err == nil && slices.ContainsFunc(rows, func(row *mapping.Row) bool { return row.Stale || row.Unresolved }) {
		return store.ErrSegmentChanged
	}
	return err
}

// denseIDs reports whether n ascending IDs are integers that fill at least half of their range.
// Reading that range is faster than looking up each ID.
func denseIDs(first, last any, n int) bool {
	from, fromOK := first.(int64)
	to, toOK := last.(int64)
	return fromOK && toOK && uint64(to-from) < 2*uint64(n)
}
