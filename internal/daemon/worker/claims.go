package worker

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// claims decides whether a worker may claim a task, given its pause and the state of its endpoint.
// The scheduler calls Take from one goroutine.
type claims struct {
	*rowstore.Tasks
	breaker *breaker
	// rateName separates this worker's shared rate from those of the table's other workers.
	rateName      string
	poll          time.Duration
	signalsCancel bool // the endpoint can be asked to stop a handler
	schedules     *declarations

	paused  atomic.Bool
	failing atomic.Pointer[fault]
}

// Take implements store.Tasks.
func (c *claims) Take(ctx context.Context, p store.TakeParams) (t *store.Task, wait time.Duration, err error) {
	defer func() {
		if err == nil {
			c.failing.Store(nil)
		} else {
			c.failing.Store(c.failing.Load().updated(err))
		}
	}()
	if c.paused.Load() {
		return nil, 0, nil
	}
	if wait = c.breaker.wait(ctx); wait > 0 {
		return nil, wait, nil
	}
	held := c.breaker.types.Held()
	if wait = held[p.Type]; wait > 0 && p.Type != "" {
		return nil, min(wait, c.poll), nil
	}
	p.Except = slices.Concat(p.Except, slices.Sorted(maps.Keys(held)))
	p.YieldTo = slices.DeleteFunc(p.YieldTo, func(higher store.TakeParams) bool { return held[higher.Type] > 0 })
	if len(p.Rates) > 0 && p.Rates[0].Name == "" {
		p.Rates = slices.Clone(p.Rates)
		p.Rates[0].Name = c.rateName
	}
	p.RecoversCanceled = c.signalsCancel
	paced := p.Batch.Singly
	p.Batch.Singly = func(name string) bool { return paced(name) || c.breaker.types.Paced(name) }
	if t, wait, err = c.Tasks.Take(ctx, p); t != nil {
		c.breaker.types.Claimed(t.Type)
	} else if wait == 0 && p.Type == "" && len(held) > 0 {
		wait = min(slices.Min(slices.Collect(maps.Values(held))), c.poll)
	}
	return t, wait, err
}

// AcceptsBatch implements store.TaskBatcher.
func (c *claims) AcceptsBatch(store.Tasks) bool { return true }

// AcceptsSuccesses implements store.TaskExchanger.
func (c *claims) AcceptsSuccesses(store.Tasks) bool { return true }

// FollowPause overrides the embedded method, because the Pool follows the pauses of all its workers.
func (c *claims) FollowPause(context.Context, *slog.Logger, func(bool)) (stop func()) {
	return func() {}
}

// End implements store.Tasks. It shares the breaker's hold of a throttled type with other workers.
func (c *claims) End(ctx context.Context, t *store.Task, o store.Outcome) error {
	if o.State == store.Waiting && c.SharesHolds() {
		o.Hold = max(o.Hold, c.breaker.types.Share(t.Type))
	}
	return c.Tasks.End(ctx, t, o)
}
