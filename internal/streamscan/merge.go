package streamscan

import (
	"context"
	"slices"
)

// maxFetch is the most candidates in one lookup.
const maxFetch = 4000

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
	if c.fetched, err = source.Candidates(ctx, c.rest); err != nil {
		return err
	}
	if c.done = len(c.fetched) < c.rest.Limit; !c.done {
		c.rest.advance(c.fetched[len(c.fetched)-1].ID)
		c.rest.Limit = min(8*c.rest.Limit, maxFetch)
	}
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
