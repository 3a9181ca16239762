package streamscan

import (
	"context"
	"slices"
	"time"
)

// maxFetch is the most candidates in one lookup.
const maxFetch = 4000

// Creation times have no index, and an event with any ID can have any time. The database therefore
// filters windows of timeWindow IDs. A page counts each window as windowCost candidates.
const (
	timeWindow = 100_000
	windowCost = maxCandidates / 5
)

// cursor reads an index in growing batches.
type cursor struct {
	rest    Lookup
	fetched []Candidate
	done    bool
}

// listCursor returns a cursor over those of the IDs that are in the range r.
func listCursor(ids []int64, r Lookup) *cursor {
	c := &cursor{done: true}
	for _, id := range ids {
		if r.From <= id && id <= r.To {
			c.fetched = append(c.fetched, Candidate{ID: id})
		}
	}
	if r.Descending {
		slices.Reverse(c.fetched)
	}
	return c
}

func (c *cursor) fill(ctx context.Context, source Source) (err error) {
	if len(c.fetched) > 0 || c.done || c.rest.From > c.rest.To {
		return nil
	}
	if c.rest.Timed() {
		return c.fillFromWindow(ctx, source)
	}
	if c.fetched, err = source.Candidates(ctx, c.rest); err != nil {
		return err
	}
	n := len(c.fetched)
	endsWindow := n > 0 && c.fetched[n-1].EndsWindow
	if endsWindow {
		c.fetched[n-1].cost = windowCost
	}
	if c.done = n < c.rest.Limit && !endsWindow; !c.done {
		c.rest.advance(c.fetched[n-1].ID)
		c.rest.Limit = min(8*c.rest.Limit, maxFetch)
	}
	return nil
}

// fillFromWindow reads the rows in the time range from the next window. It adds the first row after
// the window, whatever its time, so that the scan skips gaps in the IDs and can end a page there.
func (c *cursor) fillFromWindow(ctx context.Context, source Source) (err error) {
	window := c.rest
	var end int64
	if span := min(window.To-window.From, timeWindow); window.Descending {
		window.From = window.To - span
		end = window.From
	} else {
		window.To = window.From + span
		end = window.To
	}
	if c.fetched, err = source.Candidates(ctx, window); err != nil {
		return err
	}
	if len(c.fetched) < window.Limit {
		next := c.rest
		next.advance(end)
		next.Since, next.Until, next.Limit = time.Time{}, time.Time{}, 1
		following, err := source.Candidates(ctx, next)
		if c.done = len(following) == 0; err != nil || c.done {
			return err
		}
		following[0].cost = windowCost
		c.fetched = append(c.fetched, following[0])
	}
	c.rest.advance(c.fetched[len(c.fetched)-1].ID)
	c.rest.Limit = min(8*c.rest.Limit, maxFetch)
	return nil
}

// merger returns the union of several cursors, in order.
type merger struct {
	cursors    []*cursor
	descending bool
}

// next removes and returns the next candidate. ok is false at the end.
func (m merger) next(ctx context.Context, source Source) (first Candidate, ok bool, err error) {
	for _, c := range m.cursors {
		if err := c.fill(ctx, source); err != nil {
			return first, false, err
		}
		if len(c.fetched) > 0 && (!ok || (c.fetched[0].ID < first.ID) != m.descending) {
			first, ok = c.fetched[0], true
		}
	}
	for _, c := range m.cursors {
		if len(c.fetched) > 0 && c.fetched[0].ID == first.ID {
			c.fetched = c.fetched[1:]
		}
	}
	return first, ok, nil
}
