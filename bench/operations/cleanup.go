package main

import (
	"cmp"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/ops"
)

// windowsPerBaseline is the number of windows with cleanup after each one without it.
const windowsPerBaseline = 7

// gatedCleanup is a cleanup that can be suspended between batches.
type gatedCleanup struct {
	gate     sync.Mutex
	deleted  atomic.Int64
	finished atomic.Bool
}

func (c *gatedCleanup) run(ctx context.Context, d *database) error {
	defer c.finished.Store(true)
	cleaner, err := ops.NewCleaner(d.store, ops.Config{
		DB: d.db, Dialect: d.engine.dialect, Job: "outbox_events", Logger: silent, Policy: ops.Policy{Published: retention},
		Progress: func(r ops.Run) {
			c.gate.Lock()
			defer c.gate.Unlock()
			c.deleted.Store(r.Deleted)
		},
	})
	if err == nil {
		_, err = cleaner.RunOnce(ctx, ops.RunOptions{})
	}
	return err
}

// baseline measures a window without cleanup, after time for the current batch to end.
func (c *gatedCleanup) baseline(ctx context.Context, d *database, rate float64, window time.Duration) (traffic, error) {
	c.gate.Lock()
	defer c.gate.Unlock()
	_, settleErr := d.write(ctx, rate, window/3, liveEvent)
	t, err := d.write(ctx, rate, window, liveEvent)
	return t, cmp.Or(settleErr, err)
}

func (b *bench) cleanup(ctx context.Context) error {
	d, err := b.expired(ctx)
	if err != nil {
		return err
	}
	if err := d.consume(ctx); err != nil {
		return err
	}
	var capacity float64
	for range 3 {
		t, err := d.write(ctx, math.Inf(1), b.window, liveEvent)
		if err != nil {
			return err
		}
		capacity = max(capacity, t.rate)
	}
	b.note("capacity (commits/s)", capacity)
	var c gatedCleanup
	return alongside(ctx, func(ctx context.Context) error { return c.run(ctx, d) },
		func(ctx context.Context) error { return b.measureCleanup(ctx, d, &c, capacity/2) })
}

func (b *bench) measureCleanup(ctx context.Context, d *database, c *gatedCleanup, rate float64) (err error) {
	var rates, latencies pairs
	var baseline traffic
	for i, start := 0, time.Now(); i == 0 || !c.finished.Load() && time.Since(start) < b.limit; i++ {
		if i%windowsPerBaseline == 0 {
			if baseline, err = c.baseline(ctx, d, rate, b.window); err != nil {
				return err
			}
		}
		t, err := d.write(ctx, rate, b.window, liveEvent)
		if err != nil {
			return err
		}
		rates.add(t.rate, baseline.rate)
		latencies.add(t.p99, baseline.p99)
	}
	b.compare("commits/s, cleanup vs. none", rates, atLeast(0.95))
	b.compare("commit p99 (ms), cleanup vs. none", latencies, atMost(1.5))
	deleted, seconds := float64(c.deleted.Load()), float64(len(rates.values))*b.window.Seconds()
	b.compareOnce("events/s, deleted vs. added", deleted/seconds, median(rates.values), atLeast(1))
	b.note("events deleted", deleted)
	b.note("time with cleanup (s)", seconds)
	if c.finished.Load() {
		return expect("deleted events", c.deleted.Load(), d.published())
	}
	return nil
}
