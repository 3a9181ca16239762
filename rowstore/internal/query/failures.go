package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/store"
)

// CountFailures implements store.SQLStore. Of more than 10,000 FAILED events it counts the
// first and the last 5,000, and marks the counts as estimates: they are lower bounds.
func (in *Inspector) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	ctx, cancel := in.limit(ctx, false)
	defer cancel()
	rows, capped, err := in.sampleFailures(ctx, destination)
	if err != nil {
		return nil, in.wrap("count failures", err)
	}
	groups := groupFailures(rows, capped)
	slices.SortStableFunc(groups, func(a, b store.FailureCount) int { return cmp.Compare(b.Count.N, a.Count.N) })
	if limit > 0 && len(groups) > limit {
		groups = groups[:limit]
	}
	return groups, nil
}

// sampleFailures reads from both ends, so that a backlog of old failures does not hide a new cause.
func (in *Inspector) sampleFailures(ctx context.Context, destination string) (rows []entryRow, capped bool, err error) {
	const half = countCap / 2
	q, err := in.newSearch(ctx, store.ScanParams{Destination: destination, States: []store.State{store.Failed}})
	if err != nil {
		return nil, false, err
	}
	if rows, err = q.step(ctx, half); err != nil || q.after == nil {
		return rows, false, err
	}
	// The bound is inclusive, so the last row is read again. One more row shows that some are omitted.
	q.from, q.after, q.params.Descending = q.after, nil, true
	newest, err := q.step(ctx, half+2)
	repeated := rowid.Format(q.from)
	newest = slices.DeleteFunc(newest, func(r entryRow) bool { return r.Record.Row == repeated })
	return append(rows, newest[:min(len(newest), half)]...), q.after != nil, err
}

func groupFailures(rows []entryRow, capped bool) (groups []store.FailureCount) {
	type groupKey struct{ eventType, class, pattern string }
	index := map[groupKey]int{}
	for i := range rows {
		e := &rows[i].entry
		key := groupKey{e.Type, e.Class, cause.Group(e.Message)}
		if _, ok := index[key]; !ok {
			index[key] = len(groups)
			groups = append(groups, store.FailureCount{Destination: e.Destination, Type: e.Type, Class: e.Class,
				Message: e.Message, Row: e.Row, Count: store.Count{Estimate: capped}})
		}
		g := &groups[index[key]]
		g.Count.N++
		if e.Task != nil && e.Task.Superseded {
			g.Superseded++
		}
		if at := e.LastFailure; !at.IsZero() && (g.First.IsZero() || at.Before(g.First)) {
			g.First = at
		}
		if e.LastFailure.After(g.Last) {
			g.Last = e.LastFailure
		}
	}
	return groups
}
