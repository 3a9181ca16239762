package ops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxOrderEvents limits the selected events whose order a preview checks.
	maxOrderEvents = 10_000
	// maxOrderKeys limits the keys that are read separately, from a store that is no store.RowStore.
	maxOrderKeys = 200
)

// orderCheck finds how an operation affects the other events of its keys.
type orderCheck struct {
	selected            map[destinationKey]map[string]bool // row IDs
	events              []store.Entry
	truncated           bool // the selection has more ordered events
	mayBlock            bool // one of events is unfinished
	unblocks, overtaken store.Count
}

type destinationKey struct{ destination, key string }

func (c *orderCheck) add(e store.Entry) {
	key := destinationKey{e.Destination, e.Key}
	switch {
	case orderingKeyHash(e) == 0:
		return
	case len(c.events) == maxOrderEvents:
		c.truncated = true
		return
	case c.selected[key] == nil:
		c.selected[key] = map[string]bool{}
	}
	c.selected[key][e.Row] = true
	c.events = append(c.events, store.Entry{Destination: e.Destination, Row: e.Row, Key: e.Key, CreatedAt: e.CreatedAt})
	c.mayBlock = c.mayBlock || !isFinished(e.State)
}

// describe sets Unblocks and Overtaken, and adds them to Order.
func (c *orderCheck) describe(ctx context.Context, q *Queries, s *Selection) error {
	if len(c.events) == 0 {
		return nil
	}
	count := c.countByKey
	if q.cfg.optional.rowStore != nil {
		count = c.countTogether
	}
	if err := count(withoutMask(ctx), q); err != nil {
		return wrap("read the other events of the selected keys", err)
	}
	var unchecked []string
	note := func(n store.Count, kind, one, many string) store.Count {
		n.Estimate = n.Estimate || c.truncated
		number, text := fmt.Sprint(n.N), many
		if n.Estimate {
			number, unchecked = "At least "+number, append(unchecked, kind)
		}
		if n.N == 1 {
			text = one
		}
		if n.N > 0 {
			s.Order += " " + number + " " + text
		}
		return n
	}
	s.Unblocks = note(c.unblocks, "blocked", "waiting event is blocked behind the selection, and will be released and sent.",
		"waiting events are blocked behind the selection, and will be released and sent.")
	s.Overtaken = note(c.overtaken, "overtaken", "selected event has been overtaken: a newer event of its key is already delivered.",
		"selected events have been overtaken: newer events of their keys are already delivered.")
	if len(unchecked) > 0 {
		s.Order += " The selection was not fully checked for " + strings.Join(unchecked, " and ") + " events, because that would take too long."
	}
	s.Order = strings.TrimSpace(s.Order)
	return ctx.Err()
}

// countWithin calls count with a time limit. If that expires, it marks n as a lower bound.
func countWithin(ctx context.Context, limit time.Duration, n *store.Count, count func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := count(ctx)
	if err != nil && (ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)) {
		n.Estimate, err = true, nil
	}
	return err
}

// countTogether uses a store.RowStore.
func (c *orderCheck) countTogether(ctx context.Context, q *Queries) error {
	err := countWithin(ctx, ctxtime.Limit(pageSearchTime), &c.overtaken, func(ctx context.Context) error { return c.countOvertaken(ctx, q) })
	if err != nil || !c.mayBlock {
		return err
	}
	return countWithin(ctx, summarySearchTime, &c.unblocks, func(ctx context.Context) (err error) {
		c.unblocks, err = q.cfg.optional.rowStore.CountBlocked(ctx, c.events)
		return err
	})
}

func (c *orderCheck) countOvertaken(ctx context.Context, q *Queries) error {
	ordered, complete, err := q.cfg.optional.rowStore.WithPublishedSuccessors(ctx, c.events)
	if err != nil {
		return err
	}
	// A published event may have been filtered out.
	if err := q.resolveDeliveries(ctx, slices.DeleteFunc(addressesOf(ordered), c.isSelected)); err != nil {
		return err
	}
	delivered := map[destinationKey]bool{}
	for _, e := range slices.Backward(addressesOf(ordered)) {
		switch key := (destinationKey{e.Destination, e.Key}); {
		case !c.isSelected(e):
			delivered[key] = delivered[key] || e.State == store.Published
		case delivered[key]:
			c.overtaken.N++
		}
	}
	c.overtaken.Estimate = !complete && c.overtaken.N < int64(len(c.events))
	return nil
}

func (c *orderCheck) isSelected(e *store.Entry) bool {
	return c.selected[destinationKey{e.Destination, e.Key}][e.Row]
}

func (c *orderCheck) isBlocked(e *store.Entry) bool {
	return !c.isSelected(e) && c.selected[destinationKey{e.Destination, e.Key}][blockingRow(*e)]
}

// countByKey is for streams, which have an index on the key. If it cannot read all keys, it finds
// the blocked events in the backlog.
func (c *orderCheck) countByKey(ctx context.Context, q *Queries) error {
	keys := slices.Collect(maps.Keys(c.selected))
	c.overtaken.Estimate = len(keys) > maxOrderKeys
	err := countWithin(ctx, pageSearchTime, &c.overtaken, func(ctx context.Context) error {
		for _, key := range keys[:min(len(keys), maxOrderKeys)] {
			if err := c.checkKey(ctx, q, key); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil || !c.overtaken.Estimate || !c.mayBlock {
		return err
	}
	return countWithin(ctx, ctxtime.Limit(pageSearchTime), &c.unblocks, func(ctx context.Context) error { return c.checkBacklog(ctx, q) })
}

// checkKey reads the events of a key, from the newest back to the oldest selected one.
func (c *orderCheck) checkKey(ctx context.Context, q *Queries, key destinationKey) error {
	s := search{queries: q, params: store.ScanParams{Destination: key.destination, Key: key.key, InKeyOrder: true, Descending: true}}
	for unseen, delivered := len(c.selected[key]), false; unseen > 0 && !s.done; s.params.Limit = store.MaxRows {
		events, err := s.next(ctx)
		if err != nil {
			return err
		}
		for _, e := range events {
			switch {
			case c.isSelected(&e.Entry):
				unseen--
				if delivered {
					c.overtaken.N++
				}
			case c.isBlocked(&e.Entry):
				c.unblocks.N++
			case e.State == store.Published && !e.Unordered:
				delivered = true
			}
		}
	}
	return nil
}

// checkBacklog counts the blocked events among all pending ones. It keeps a higher count from checkKey.
func (c *orderCheck) checkBacklog(ctx context.Context, q *Queries) error {
	var n int64
	s := search{queries: q, params: store.ScanParams{States: []store.State{store.Pending}, Limit: store.MaxRows}}
	err := s.visitFor(ctx, summarySearchTime, func(e *store.Entry) {
		if c.isBlocked(e) {
			n++
		}
	})
	c.unblocks = store.Count{N: max(n, c.unblocks.N), Estimate: !s.done}
	return err
}
