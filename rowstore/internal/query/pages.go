package query

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/erasure"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

const (
	listSteps = 20_000 / stepRows // of a search, in one call of List
	scanSteps = 4                 // in one call of Scan
	scanBytes = 16 << 20          // of the records in a page
)

// List implements store.Inspector. If many rows did not match, a page that is not full can have Next set.
func (in *Inspector) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	ctx, cancel := in.limit(ctx, p.Key != "")
	defer cancel()
	if _, ok := in.o.Keys.ParseID(p.AfterRow); !ok && p.AfterRow != "" {
		return store.Page{}, outrider.WithHint(fmt.Errorf("rowstore: list: %q is %w", p.AfterRow, store.ErrNotRowID), "use the last row id of the previous page")
	}
	params := store.ScanParams{Destination: p.Destination, Key: p.Key, InKeyOrder: true, After: p.AfterRow, Limit: p.Limit}
	if p.State != store.Unchanged {
		params.States = []store.State{p.State}
	}
	q, err := in.newSearch(ctx, params)
	if err != nil {
		return store.Page{}, in.wrap("list", err)
	}
	q.eventType = p.Type
	rows, err := q.page(ctx, listSteps)
	if err != nil {
		return store.Page{}, in.wrap("list", err)
	}
	page := store.Page{Entries: make([]store.Entry, len(rows)), Next: rowid.Format(q.after)}
	for i := range rows {
		page.Entries[i] = rows[i].entry
	}
	return page, nil
}

// Scan implements store.SQLStore. Rows are in the order of the ID column. In an adopted table,
// finding a state or a key is fast only if an index begins with its column.
func (in *Inspector) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	ctx, cancel := in.limit(ctx, p.Key != "")
	defer cancel()
	page, err := in.scanPage(ctx, p)
	if err != nil {
		return store.ScanPage{}, in.wrap("scan", err)
	}
	return page, nil
}

func (in *Inspector) scanPage(ctx context.Context, p store.ScanParams) (page store.ScanPage, err error) {
	q, err := in.newSearch(ctx, p)
	if err != nil {
		return page, err
	}
	rows, err := q.page(ctx, scanSteps)
	if err != nil {
		return page, err
	}
	page = store.ScanPage{Now: time.UnixMicro(q.snap.now).UTC(), Next: q.cursor(q.after, q.afterTime),
		NotByTime: p.ByTime && hasRandomIDs(in.o.Mapping) && !q.inTimeOrder && !q.inKeyOrder}
	records, n, err := readContent(ctx, q.snap, rows, p.Content)
	if err != nil {
		return page, err
	}
	if n < len(rows) {
		rows, page.Next = rows[:n], q.cursor(rows[n-1].Record.Row, rows[n-1].Record.CreatedAt)
	}
	erased, err := findErased(in.o.DB.With(ctx), in.o.Mapping, rows)
	for i := range rows {
		r := &rows[i]
		event := store.Scanned{Entry: r.entry, Cursor: q.cursor(r.Record.Row, r.Record.CreatedAt), Erased: slices.Contains(erased, r.Key)}
		if full := records[r.Key]; full != nil {
			event.Record = &full.Record
		} else if p.Content != store.EntryOnly { // deleted during the scan
			event.Erased = true
		}
		page.Events = append(page.Events, event)
	}
	return page, err
}

// readContent reads the requested content of the first n rows, which fit into a page.
func readContent(ctx context.Context, s *snapshot, rows []entryRow, content store.Content) (records map[mapping.SortKey]*mapping.Row, n int, err error) {
	if content == store.EntryOnly || len(rows) == 0 {
		return nil, len(rows), nil
	}
	if records, err = readRecords(ctx, s, rows, 0); err != nil || content == store.WithHeaders {
		return records, len(rows), err
	}
	for size := 0; n < len(rows) && size < scanBytes; n++ {
		if r := records[rows[n].Key]; r != nil {
			size += r.Size
		}
	}
	records, err = readRecords(ctx, s, rows[:n], mapping.AnySize)
	return records, n, err
}

// readRecords reads rows again, with their headers and with payloads of up to maxPayload bytes.
func readRecords(ctx context.Context, s *snapshot, rows []entryRow, maxPayload int) (map[mapping.SortKey]*mapping.Row, error) {
	o := s.o
	in, args := o.Keys.In(keysOf(rows))
	reader, records := o.Records.Reader(s.number), map[mapping.SortKey]*mapping.Row{}
	err := o.DB.Rows(ctx, func(result *sql.Rows) error {
		r := &mapping.Row{}
		err := reader.Scan(result, r)
		records[r.Key] = r
		return err
	}, `select `+o.Records.Full+` from `+o.ByID+o.Records.Join+` where `+in, append([]any{maxPayload}, args...)...)
	if err != nil {
		return nil, err
	}
	return records, o.Records.Evaluate(o.DB.With(ctx), slices.Collect(maps.Values(records))...)
}

// findErased returns the rows whose payload retention has erased.
func findErased(q sqldb.Querier, m *mapping.Mapping, rows []entryRow) ([]mapping.SortKey, error) {
	var finished []mapping.SortKey
	for i := range rows {
		if s := rows[i].entry.State; s == store.Published || s == store.Discarded || s == store.Excluded {
			finished = append(finished, rows[i].Key)
		}
	}
	if len(finished) == 0 {
		return nil, nil
	}
	erased, err := erasure.Erased(q, m)
	if err != nil {
		return nil, err
	}
	return m.Keys.Filter(q, finished, erased, ``)
}
