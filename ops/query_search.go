package ops

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// search is a scan in progress. The store applies the conditions that it
// supports, and the filter decides on the rows that it returns.
type search struct {
	queries *Queries
	filter  filter.Filter
	params  store.ScanParams
	now     time.Time
	done    bool

	notByTime bool // of the last page
}

func (q *Queries) newSearch(ctx context.Context, f filter.Filter, content store.Content) (*search, error) {
	s := &search{queries: q, filter: f, done: len(f.States()) == 0}
	err := maskOf(ctx).checkFilter(f)
	if err != nil {
		return nil, err
	}
	if f.NeedsClock() {
		if s.now, err = q.databaseTime(ctx); err != nil {
			return nil, err
		}
	}
	s.params = f.Params(s.now)
	s.params.Limit, s.params.Content = store.MaxRows, max(s.params.Content, content)
	s.done = s.done || s.params.Batch != "" && !q.cfg.Tasks
	ids, onlyRows := f.IDs()
	if ids == nil {
		return s, nil
	}
	if !onlyRows {
		if ids, err = q.resolveIDs(ctx, ids); err != nil {
			return nil, err
		}
	}
	if len(ids) <= store.MaxRows { // event IDs need not be unique
		s.params.Rows = ids
	}
	s.done = s.done || len(ids) == 0
	return s, nil
}

// next returns the matches in the store's next page.
func (s *search) next(ctx context.Context) ([]store.Scanned, error) {
	page, err := s.queries.scan(ctx, s.params)
	if err != nil {
		return nil, cmp.Or(s.checkRange(ctx), err)
	}
	s.params.After, s.done = page.Next, page.Next == ""
	s.notByTime = page.NotByTime
	return slices.DeleteFunc(page.Events, func(e store.Scanned) bool {
		var headers map[string]string
		if e.Record != nil {
			headers = e.Record.Headers
		}
		return !s.filter.Match(&e.Entry, headers, s.now)
	}), nil
}

// checkRange returns ErrInvalid if a bound has another type than the table's row IDs.
func (s *search) checkRange(ctx context.Context) error {
	if s.params.FromRow+s.params.ToRow == "" {
		return nil
	}
	sample, _ := s.queries.scan(ctx, store.ScanParams{Limit: 1}) // the caller has an error to report
	for _, e := range sample.Events {
		for _, bound := range []string{s.params.FromRow, s.params.ToRow} {
			if bound != "" && rowIDType(bound) != rowIDType(e.Row) {
				return outrider.WithHint(errorf(ErrInvalid, "%q is not a row ID", bound), "an ID range takes row IDs, such as "+strconv.Quote(e.Row))
			}
		}
	}
	return nil
}

func rowIDType(row string) string {
	if _, err := strconv.ParseInt(row, 10, 64); err == nil {
		return "integer"
	}
	if _, err := outrider.ParseID(row); err == nil {
		return "uuid"
	}
	return "text"
}

// yieldAll reports whether it reached the end of the search.
func (s *search) yieldAll(ctx context.Context, yield func(store.Scanned, error) bool) bool {
	for !s.done {
		events, err := s.next(ctx)
		if err != nil {
			yield(store.Scanned{}, err)
			return false
		}
		for _, e := range events {
			if !yield(e, nil) {
				return false
			}
		}
	}
	return true
}

// visitFor visits matches until the search is done or the time is up.
func (s *search) visitFor(ctx context.Context, limit time.Duration, visit func(*store.Entry)) error {
	for start := time.Now(); !s.done && time.Since(start) < limit; {
		events, err := s.next(ctx)
		if err != nil {
			return err
		}
		for i := range events {
			visit(&events[i].Entry)
		}
	}
	return nil
}

// matches yields all matches of f in row order. An error ends the sequence.
func (q *Queries) matches(ctx context.Context, f filter.Filter, content store.Content) iter.Seq2[store.Scanned, error] {
	return func(yield func(store.Scanned, error) bool) {
		s, err := q.newSearch(ctx, f, content)
		if err != nil {
			yield(store.Scanned{}, err)
			return
		}
		s.params.Fresh = slices.Contains(f.States(), store.Failed)
		s.yieldAll(ctx, yield)
	}
}

// matchesIDs is like matches, but only for the given row IDs and event IDs.
func (q *Queries) matchesIDs(ctx context.Context, f filter.Filter, ids []string, content store.Content) iter.Seq2[store.Scanned, error] {
	return func(yield func(store.Scanned, error) bool) {
		var rows []string
		start, err := q.newSearch(ctx, f, content)
		if err == nil {
			rows, err = q.resolveIDs(ctx, ids)
		}
		if err != nil {
			yield(store.Scanned{}, err)
			return
		}
		for chunk := range slices.Chunk(rows, store.MaxRows) {
			s := *start
			s.params.Rows = chunk
			if !s.yieldAll(ctx, yield) {
				return
			}
		}
	}
}

// resolveIDs returns the sorted IDs of the rows that ids identify. An ID is
// looked up as an event ID only if no row has it.
func (q *Queries) resolveIDs(ctx context.Context, ids []string) ([]string, error) {
	var rows []string
	for chunk := range slices.Chunk(ids, store.MaxRows) {
		entries, err := q.entriesOf(ctx, chunk)
		if err != nil {
			return nil, err
		}
		isRow := map[string]bool{}
		for key := range entries {
			isRow[key.row] = true
		}
		var others []string
		for _, id := range chunk {
			if isRow[id] {
				rows = append(rows, id)
			} else if id != "" && filter.Storable(id) {
				others = append(others, id)
			}
		}
		if len(others) == 0 {
			continue
		}
		found, err := q.cfg.store.FindRows(ctx, others)
		if err != nil {
			return nil, err
		}
		rows = append(rows, found...)
	}
	slices.SortFunc(rows, filter.CompareRows)
	return slices.Compact(rows), nil
}

type entryKey struct{ row, destination string }

// entriesOf reads the state of at most store.MaxRows rows.
func (q *Queries) entriesOf(ctx context.Context, rows []string) (map[entryKey]store.Entry, error) {
	entries := map[entryKey]store.Entry{}
	s := search{queries: q, params: store.ScanParams{Rows: rows, Limit: store.MaxRows}, done: len(rows) == 0}
	for !s.done {
		events, err := s.next(ctx)
		if err != nil {
			return nil, err
		}
		for _, e := range events {
			entries[entryKey{e.Row, e.Destination}] = e.Entry
		}
	}
	return entries, nil
}

func (q *Queries) databaseTime(ctx context.Context) (time.Time, error) {
	page, err := q.scan(ctx, store.ScanParams{Limit: 1})
	return page.Now, err
}

// scan reads one page and applies the delivery records. The page can contain
// both published and excluded events if either state was requested.
func (q *Queries) scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	p.States = storedStates(p.States)
	page, err := q.cfg.store.Scan(ctx, p)
	if errors.Is(err, errors.ErrUnsupported) {
		return page, errorf(ErrInvalid, "%w", err)
	}
	return page, cmp.Or(err, q.resolveDeliveries(ctx, scannedEntries(page)))
}

// originRows returns the rows of an adopted table of which up to store.MaxRows rows are copies. It omits
// those that it cannot read, and is empty for any other table.
func (q *Queries) originRows(ctx context.Context, rows ...string) map[string]string {
	origins := map[string]string{}
	if q.listedContent() == store.WithHeaders {
		page, _ := q.scan(ctx, store.ScanParams{Rows: rows, Limit: store.MaxRows, Content: store.WithHeaders})
		for _, e := range page.Events {
			origins[e.Row] = originRow(e.Record)
		}
	}
	return origins
}
