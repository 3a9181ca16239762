package task

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// lockedQueue blocks End until a time, as a lock on the task's row does.
type lockedQueue struct {
	*queue
	duration time.Duration
	once     sync.Once
	until    time.Time
	// unrecorded counts the claims after the task's claim has expired that list it as unrecorded.
	unrecorded int
}

func (q *lockedQueue) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	if tasks := p.Unrecorded(); len(tasks) == 1 && time.Now().After(tasks[0].Until) {
		q.unrecorded++
	}
	return q.queue.Take(ctx, p)
}

func (q *lockedQueue) End(ctx context.Context, t *store.Task, o store.Outcome) error {
	q.once.Do(func() { q.until = time.Now().Add(q.duration) })
	if !pause(ctx, time.Until(q.until)) {
		return ctx.Err()
	}
	return q.queue.End(ctx, t, o)
}

func TestOutcomeOutlastsItsClaim(t *testing.T) {
	for name, c := range map[string]struct {
		lock, run time.Duration
		want      []string
	}{
		"while the worker runs": {time.Hour, 2 * time.Hour, []string{"a PUBLISHED 1"}},
		"but not its shutdown":  {time.Hour + time.Second, time.Hour, nil},
	} {
		t.Run(name, func(t *testing.T) {
			q := &lockedQueue{queue: &queue{}, duration: c.lock}
			q.add("a")
			runFor(t, q.queue, c.run-time.Millisecond, func(context.Context, *store.Task) error { return nil }, func(cfg *Config) { cfg.Tasks, cfg.Concurrency = q, 2 })
			q.want(t, c.want...)
			if q.unrecorded == 0 {
				t.Error("the worker would have recovered its own task")
			}
		})
	}
}
