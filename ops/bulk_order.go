package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// A preview checks the order of at most these keys and events, for at most pageSearchTime.
const maxOrderKeys, maxOrderEvents = 200, 10_000

// orderCheck finds how an operation affects the other events of its keys.
type orderCheck struct {
	selected            map[destinationKey]map[string]bool // row IDs
	events              int
	partial             bool
	unblocks, overtaken int64
}

type destinationKey struct{ destination, key string }

func (c *orderCheck) add(e store.Entry) {
	key := destinationKey{e.Destination, e.Key}
	switch {
	case orderingKeyHash(e) == 0:
		return
	case c.events == maxOrderEvents, c.selected[key] == nil && len(c.selected) == maxOrderKeys:
		c.partial = true
		return
	case c.selected[key] == nil:
		c.selected[key] = map[string]bool{}
	}
	c.selected[key][e.Row] = true
	c.events++
}

// describe sets Unblocks and Overtaken, and adds them to Order.
func (c *orderCheck) describe(ctx context.Context, q *Queries, s *Selection) error {
	limited, cancel := context.WithTimeout(withoutMask(ctx), pageSearchTime)
	defer cancel()
	for key, rows := range c.selected {
		if err := c.checkKey(limited, q, key, rows); err != nil && limited.Err() == nil {
			return wrap("read the events of a key", err)
		} else if err != nil {
			c.partial = true
			break
		}
	}
	s.Unblocks, s.Overtaken = store.Count{N: c.unblocks, Estimate: c.partial}, store.Count{N: c.overtaken, Estimate: c.partial}
	note := func(n int64, one, many string) {
		number, text := fmt.Sprint(n), many
		if c.partial {
			number = "At least " + number
		}
		if n == 1 {
			text = one
		}
		if n > 0 {
			s.Order += " " + number + " " + text
		}
	}
	note(c.unblocks, "waiting event is blocked behind the selection, and will be released and sent.",
		"waiting events are blocked behind the selection, and will be released and sent.")
	note(c.overtaken, "selected event has been overtaken: a newer event of its key is already delivered.",
		"selected events have been overtaken: newer events of their keys are already delivered.")
	if c.partial {
		s.Order += " Only part of the selection was checked for blocked and overtaken events."
	}
	s.Order = strings.TrimSpace(s.Order)
	return ctx.Err()
}

// checkKey reads the events of a key, from the newest back to the oldest selected one.
func (c *orderCheck) checkKey(ctx context.Context, q *Queries, key destinationKey, selected map[string]bool) error {
	s := search{queries: q, params: store.ScanParams{Destination: key.destination, Key: key.key, InKeyOrder: true, Descending: true}}
	for unseen, delivered := len(selected), false; unseen > 0 && !s.done; s.params.Limit = store.MaxRows {
		events, err := s.next(ctx)
		if err != nil {
			return err
		}
		for _, e := range events {
			switch {
			case selected[e.Row]:
				if unseen--; delivered {
					c.overtaken++
				}
			case selected[blockingRow(e.Entry)]:
				c.unblocks++
			case e.State == store.Published && !e.Unordered:
				delivered = true
			}
		}
	}
	return nil
}
