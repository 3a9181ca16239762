package worker

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// claims decides whether a worker may claim a task, given the state of its endpoint, and passes its pause to the scheduler.
// The scheduler calls Take from one goroutine.
type claims struct {
	*rowstore.Tasks
	breaker       *breaker
	gateway       *gatewayErrors
	retryDelay    time.Duration
	signalsCancel bool // the endpoint can be asked to stop a handler
	schedules     *declarations

	paused  atomic.Bool
	failing atomic.Pointer[fault]

	pausing    sync.Mutex
	applyPause func(paused bool) // nil until the scheduler runs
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
	if wait = c.breaker.wait(ctx); wait > 0 {
		return nil, wait, nil
	}
	p.RecoversCanceled = c.signalsCancel
	if admit := p.Admit; admit != nil {
		p.Admit = func(index int, t *store.Task) bool {
			t.BadGateway = c.gateway.suspects(t.ID)
			return admit(index, t)
		}
	}
	t, wait, err = c.Tasks.Take(ctx, p)
	if t != nil {
		t.BadGateway = c.gateway.suspects(t.ID)
	}
	return t, wait, err
}

// End implements store.Tasks. The table knows only the delay after a failure, which a backoff changes.
func (c *claims) End(ctx context.Context, t *store.Task, o store.Outcome) error {
	if o.Deferred && o.Due == 0 {
		o.Due = c.retryDelay
	}
	return c.Tasks.End(ctx, t, o)
}

// AcceptsBatch implements store.TaskBatcher.
func (c *claims) AcceptsBatch(store.Tasks) bool { return true }

// AcceptsSuccesses implements store.TaskExchanger.
func (c *claims) AcceptsSuccesses(store.Tasks) bool { return true }

// FollowPause overrides the embedded method, because the Pool follows the pauses of all its workers.
func (c *claims) FollowPause(_ context.Context, _ *slog.Logger, apply func(bool)) (stop func()) {
	c.pausing.Lock()
	defer c.pausing.Unlock()
	c.applyPause = apply
	apply(c.paused.Load())
	return func() {}
}

func (c *claims) setPaused(paused bool) {
	c.pausing.Lock()
	defer c.pausing.Unlock()
	if c.paused.Store(paused); c.applyPause != nil {
		c.applyPause(paused)
	}
}
