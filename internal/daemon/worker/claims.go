package worker

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxRotation is the number of task types from which one query covers all of them.
	maxRotation = 100
	// rotationAge is how soon a new type gets its turn while others have a backlog.
	rotationAge = 250 * time.Millisecond
)

// claims decides whether a worker may claim a task, and which. The scheduler calls Take from
// one goroutine.
type claims struct {
	*rowstore.Tasks
	breaker *breaker
	// rateName separates this worker's shared rate from those of the table's other workers.
	rateName  string
	poll      time.Duration
	schedules *declarations

	paused  atomic.Bool
	failing atomic.Pointer[fault]

	types    []string // sorted
	listedAt time.Time
	lastType string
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
	if len(p.Rates) > 0 && p.Rates[0].Name == "" {
		p.Rates = slices.Clone(p.Rates)
		p.Rates[0].Name = c.rateName
	}
	if p.Type == "" && c.Set() == rowstore.OutboxTasks.Set() {
		t, wait, err = c.takeInRotation(ctx, p)
	} else {
		t, wait, err = c.take(ctx, p)
	}
	if t != nil {
		c.breaker.types.Claimed(t.Type)
	} else if wait == 0 && p.Type == "" && len(held) > 0 {
		wait = min(slices.Min(slices.Collect(maps.Values(held))), c.poll)
	}
	return t, wait, err
}

// AcceptsBatch implements store.TaskBatcher.
func (c *claims) AcceptsBatch(store.Tasks) bool { return true }

// take claims only one task of a type that has an outage, because that task is a probe.
func (c *claims) take(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	if c.breaker.types.Paced(p.Type) {
		p.Batch = nil
	}
	return c.Tasks.Take(ctx, p)
}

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

// takeInRotation claims from each type in turn. outbox_tasks is indexed by type, so a claim
// without one would sort the whole backlog.
func (c *claims) takeInRotation(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	if p.Batch != nil && len(p.Batch.Claimed) > 0 {
		p.Type = c.lastType
		return c.Tasks.Take(ctx, p)
	}
	if len(c.types) == 0 || time.Since(c.listedAt) > rotationAge {
		types, err := c.Types(ctx, maxRotation)
		if err != nil {
			return nil, 0, err
		}
		if slices.Sort(types); len(types) == maxRotation {
			types = []string{""}
		}
		c.types, c.listedAt = types, time.Now()
	}
	c.types = slices.DeleteFunc(c.types, func(name string) bool { return name != "" && slices.Contains(p.Except, name) })
	for free := cmp.Or(p.Batch, &store.TaskBatch{}).Size; len(c.types) > 0; {
		i := max(0, slices.IndexFunc(c.types, func(name string) bool { return name > c.lastType }))
		p.Type = c.types[i]
		if p.Batch != nil { // each type gets a share of the free slots
			p.Batch.Size = (free + len(c.types) - 1) / len(c.types)
		}
		t, wait, err := c.take(ctx, p)
		if t == nil && wait > 0 { // rate-limited, so the type keeps its turn
			return nil, wait, err
		}
		if c.lastType = p.Type; t != nil || err != nil {
			return t, wait, err
		}
		c.types = slices.Delete(c.types, i, i+1)
	}
	return nil, 0, nil
}
