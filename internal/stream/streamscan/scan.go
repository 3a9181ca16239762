package streamscan

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// The limits of one page.
const (
	maxCandidates = 50_000 // index entries
	maxReads      = 5000   // rows whose state is computed
	maxBytes      = 16 << 20
)

// scan builds one page.
type scan struct {
	store.ScanParams
	eventType string
	source    Source
	merger    merger
	page      store.ScanPage

	last                    int64 // the last candidate
	exhausted               bool
	candidates, rows, bytes int
}

// Scan implements store.SQLStore, except that it leaves ScanPage.Now unset.
func Scan(ctx context.Context, source Source, p store.ScanParams) (store.ScanPage, error) {
	return scanType(ctx, source, p, "")
}

// scanType is Scan for the events of one type, or of all if eventType is empty.
func scanType(ctx context.Context, source Source, p store.ScanParams, eventType string) (store.ScanPage, error) {
	p.Limit = min(cmp.Or(max(p.Limit, 0), 50), store.MaxRows)
	s := &scan{ScanParams: p, eventType: eventType, source: source, merger: merger{descending: p.Descending}}
	if err := s.open(ctx); err != nil {
		return store.ScanPage{}, err
	}
	// One row more than the limit shows whether another page follows.
	for reads, n := 0, p.Limit+1; reads < maxReads && s.candidates < maxCandidates; reads, n = reads+n, min(4*n, store.MaxRows) {
		ids, err := s.take(ctx, n)
		if err != nil {
			return store.ScanPage{}, err
		}
		if err := s.read(ctx, ids); err != nil {
			return store.ScanPage{}, err
		}
		if s.exhausted || s.page.Next != "" {
			return s.page, nil
		}
	}
	s.page.Next = strconv.FormatInt(s.last, 10)
	return s.page, nil
}

func (s *scan) open(ctx context.Context) error {
	r, err := bounds(s.ScanParams)
	if err != nil {
		return err
	}
	if s.Rows != nil {
		ids, err := rowIDs(s.Rows)
		s.merger.cursors = []*cursor{listCursor(ids, r)}
		return err
	}
	if len(s.source.Destinations()) == 0 {
		return nil
	}
	r.Limit = s.Limit + 1
	lookups, err := s.plan(ctx, r)
	for _, l := range lookups {
		s.merger.cursors = append(s.merger.cursors, &cursor{rest: l})
	}
	return err
}

// take returns up to n candidates that can be in the time range.
func (s *scan) take(ctx context.Context, n int) ([]int64, error) {
	var ids []int64
	for ; len(ids) < n && s.candidates < maxCandidates; s.candidates++ {
		c, ok, err := s.merger.next(ctx, s.source)
		if s.exhausted = !ok; s.exhausted {
			return ids, err
		}
		s.candidates += c.cost
		if s.last = c.ID; c.Micros == 0 || s.inPeriod(time.UnixMicro(c.Micros)) {
			ids = append(ids, c.ID)
		}
	}
	return ids, nil
}

func (s *scan) inPeriod(t time.Time) bool {
	return (s.Since.IsZero() || !t.Before(s.Since)) && (s.Until.IsZero() || t.Before(s.Until))
}

// read adds the matching rows to the page, and sets Next if one does not fit.
func (s *scan) read(ctx context.Context, ids []int64) error {
	if len(ids) == 0 {
		return nil
	}
	rows, err := s.source.Rows(ctx, ids, s.Content)
	if err != nil {
		return err
	}
	for _, id := range ids {
		row := rows[id]
		row.Entries = slices.DeleteFunc(row.Entries, func(e store.Entry) bool {
			return !s.wants(e.State) || !s.inPeriod(e.CreatedAt) || s.Key != "" && s.Key != e.Key || s.eventType != "" && s.eventType != e.Type
		})
		if len(row.Entries) == 0 {
			continue
		}
		if s.rows == s.Limit || s.bytes >= maxBytes {
			s.page.Next = s.page.Events[len(s.page.Events)-1].Cursor
			return nil
		}
		if err := s.add(ctx, id, row); err != nil {
			return err
		}
	}
	return nil
}

func (s *scan) add(ctx context.Context, id int64, row Row) (err error) {
	switch {
	case s.Content == store.EntryOnly || row.Record == nil:
		row.Record = nil
	case s.Content == store.WithHeaders:
		row.Record.Payload = nil
	case row.Large:
		if row.Record.Payload, err = s.source.Payload(ctx, id); err != nil {
			return err
		}
		row.Erased = row.Record.Payload == nil
	}
	if s.rows++; row.Record != nil {
		s.bytes += row.Record.Size()
	}
	for _, e := range row.Entries {
		s.page.Events = append(s.page.Events, store.Scanned{Entry: e, Cursor: e.Row, Record: row.Record, Erased: row.Erased})
	}
	return nil
}
