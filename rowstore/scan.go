package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

var _ store.Scanner = (*Store)(nil)

const (
	defaultScanLimit = 50
	scanSteps        = 4        // searches for candidates in one call
	scanBytes        = 16 << 20 // of the records in a page
)

// Scan implements store.Scanner. Rows are in the order of the ID column. In an adopted table,
// finding a state or a key is fast only if an index begins with its column.
func (s *Store) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	page, err := s.scanPage(ctx, p)
	if err != nil {
		return store.ScanPage{}, fmt.Errorf("rowstore: scan: %w", s.explain(err))
	}
	return page, nil
}

func (s *Store) scanPage(ctx context.Context, p store.ScanParams) (page store.ScanPage, err error) {
	q, err := s.newSearch(ctx, p)
	if err != nil {
		return page, err
	}
	rows, err := q.page(ctx, scanSteps)
	if err != nil {
		return page, err
	}
	page = store.ScanPage{Now: time.UnixMicro(q.now).UTC(), Next: idText(q.after)}
	records, n, err := q.records(ctx, rows)
	if err != nil {
		return page, err
	}
	if n < len(rows) {
		rows, page.Next = rows[:n], rows[n-1].rec.Row
	}
	erased, err := s.erasedAmong(ctx, rows)
	for i := range rows {
		r := &rows[i]
		event := store.Scanned{Entry: r.entry, Cursor: r.rec.Row, Erased: slices.Contains(erased, r.at)}
		if full := records[r.at]; full != nil {
			event.Record = &full.rec
		} else if p.Content != store.EntryOnly { // deleted during the scan
			event.Erased = true
		}
		page.Events = append(page.Events, event)
	}
	return page, err
}

// page returns the next matching rows and advances q.after, which is nil at the end.
func (q *search) page(ctx context.Context, steps int) (out []shown, err error) {
	limit := min(q.Limit, store.MaxRows)
	if limit <= 0 {
		limit = defaultScanLimit
	}
	for step, n := 0, limit+1; step < steps; step, n = step+1, max(n, walkStep) {
		rows, err := q.next(ctx, n)
		if err != nil {
			return nil, err
		}
		if out = append(out, rows...); len(out) > limit {
			q.after = q.e.idOf(out[limit-1].at)
			return out[:limit], nil
		}
		if q.after == nil {
			break
		}
	}
	return out, nil
}

// records reads the requested content of the first n rows, which fit into a page.
func (q *search) records(ctx context.Context, rows []shown) (records map[place]*row, n int, err error) {
	if q.Content == store.EntryOnly || len(rows) == 0 {
		return nil, len(rows), nil
	}
	if records, err = q.readRecords(ctx, rows, 0); err != nil || q.Content == store.WithHeaders {
		return records, len(rows), err
	}
	for size := 0; n < len(rows) && size < scanBytes; n++ {
		if r := records[rows[n].at]; r != nil {
			size += r.size
		}
	}
	records, err = q.readRecords(ctx, rows[:n], everything)
	return records, n, err
}

// readRecords reads rows again, with their headers and with payloads of up to inline bytes.
func (q *search) readRecords(ctx context.Context, rows []shown, inline int) (map[place]*row, error) {
	ids := make([]place, len(rows))
	for i := range rows {
		ids[i] = rows[i].at
	}
	in, args := q.e.in(ids)
	to, records := q.sc.reader(), map[place]*row{}
	err := q.s.rows(ctx, func(result *sql.Rows) error {
		r := &row{}
		err := to.scan(result, r)
		records[r.at] = r
		return err
	}, `select `+q.e.record+` from `+q.e.byID+q.e.once+` where `+in, append([]any{inline}, args...)...)
	return records, err
}

// erasedAmong returns the rows whose payload retention has erased.
func (s *Store) erasedAmong(ctx context.Context, rows []shown) (erased []place, err error) {
	var finished []place
	for i := range rows {
		if state := rows[i].entry.State; state == store.Published || state == store.Discarded || state == store.Excluded {
			finished = append(finished, rows[i].at)
		}
	}
	if len(finished) == 0 {
		return nil, nil
	}
	where, err := s.erasedCondition(ctx)
	if err != nil {
		return nil, err
	}
	in, args := s.events.in(finished)
	return s.idsOf(ctx, s.events.byID, `where `+s.those(in, where), args...)
}
