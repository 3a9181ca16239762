// Package follow finds new events by polling, including those whose transactions
// commit out of ID order.
package follow

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Source is an ops.Service or a client of the admin API.
type Source interface {
	Events(context.Context, ops.EventsRequest) (ops.EventPage, error)
}

// Config describes what to follow. All fields but Where and Last are required.
type Config struct {
	Source Source
	Where  filter.Filter
	// Last is how many existing rows the first poll emits.
	Last int
	// Window is how long a late commit is awaited.
	Window time.Duration
	// Emit receives the events.
	Emit func(ops.Event) error
	// Notify receives descriptions of the events that can be missed.
	Notify func(string)
}

// Follower emits each new event once. It is not safe for concurrent use.
type Follower struct {
	cfg      Config
	wasEmpty bool
	poll     func(context.Context) error // nil until the table has a row
}

// New returns a Follower.
func New(c Config) *Follower { return &Follower{cfg: c} }

// Poll emits the events that have appeared since the last call. It can be called
// again after an error of the source.
func (f *Follower) Poll(ctx context.Context) error {
	if f.poll != nil {
		return f.poll(ctx)
	}
	newest, err := f.cfg.Source.Events(ctx, ops.EventsRequest{Descending: true, Limit: store.MaxRows})
	if err != nil {
		return err
	}
	if len(newest.Events) == 0 {
		f.wasEmpty = true
		return nil
	}
	rows, err := rowNumbers(newest.Events)
	if numeric := err == nil; !numeric || f.cfg.Where.Has("state", "class", "error", "cause", "failed") {
		f.poll = newByTime(f.cfg, f.wasEmpty, numeric).poll
		return f.poll(ctx)
	}
	b := &byID{Config: f.cfg}
	if !f.wasEmpty {
		if err := b.start(ctx, rows, newest.Next != ""); err != nil {
			return err
		}
	}
	f.poll = b.poll
	return f.poll(ctx)
}

// pages visits all pages of a filter.
func (c *Config) pages(ctx context.Context, where string, visit func([]ops.Event) error) error {
	for r := (ops.EventsRequest{Where: where, Limit: store.MaxRows}); ; {
		page, err := c.Source.Events(ctx, r)
		if err == nil && len(page.Events) > 0 {
			err = visit(page.Events)
		}
		if err != nil || page.Next == "" {
			return err
		}
		r.Cursor = page.Next
	}
}

func (c *Config) emitAll(events []ops.Event) error {
	for _, e := range events {
		if err := c.Emit(e); err != nil {
			return err
		}
	}
	return nil
}

// rowNumbers returns the distinct row IDs in ascending order.
func rowNumbers(events []ops.Event) ([]int64, error) {
	rows := make([]int64, len(events))
	for i, e := range events {
		var err error
		if rows[i], err = strconv.ParseInt(e.Row, 10, 64); err != nil {
			return nil, fmt.Errorf("read a row ID: %w", err)
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows), nil
}
