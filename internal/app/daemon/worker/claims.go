package worker

import (
	"context"
	"log/slog"
	"slices"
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
	remote        bool // see store.FailureRequest
	schedules     *declarations
	timeoutOf     func(*store.Task) time.Duration

	paused  atomic.Bool
	failing atomic.Pointer[fault]

	pausing    sync.Mutex
	applyPause func(paused bool) // nil until the scheduler runs
}

// Take implements store.Tasks. While the application is down, it claims nothing and returns that as the reason.
func (c *claims) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	if wait := c.breaker.wait(ctx); wait > 0 {
		c.failing.Store(nil)
		outage := store.TakeResult{Wait: store.TakeWait{Reason: store.WaitOutage, For: wait}}
		return slices.Repeat([]store.TakeResult{outage}, len(p.Types)), nil
	}
	p.RecoversCanceled = c.signalsCancel
	p.Types = slices.Clone(p.Types)
	for i := range p.Types {
		if admit := p.Types[i].Admit; admit != nil {
			p.Types[i].Admit = func(index int, t *store.Task) bool {
				t.BadGateway = c.gateway.suspects(t.ID)
				return admit(index, t)
			}
		}
	}
	results, err := c.Tasks.Take(ctx, p)
	for _, result := range results {
		for _, t := range result.Tasks {
			t.BadGateway = c.gateway.suspects(t.ID)
		}
	}
	if err == nil {
		c.failing.Store(nil)
	} else {
		c.failing.Store(c.failing.Load().updated(err))
	}
	return results, err
}

// Forecast implements store.Tasks. While the endpoint is unavailable, it leaves all types to Take, which returns the wait.
func (c *claims) Forecast(ctx context.Context, types []store.TypeParams, within time.Duration) map[string]bool {
	if c.breaker.wait(ctx) > 0 {
		return nil
	}
	return c.Tasks.Forecast(ctx, types, within)
}

// End implements store.Tasks. The table knows only the delay after a failure, which a backoff changes.
func (c *claims) End(ctx context.Context, t *store.Task, o store.Outcome) error {
	if o.Deferred && o.Due == 0 {
		o.Due = c.retryDelay
	}
	if o.OnFailed != nil { // the scheduler's timeout includes a margin
		o.OnFailed = &store.FailureRequest{Rejected: o.OnFailed.Rejected, Timeout: c.timeoutOf(t), Remote: c.remote}
	}
	return c.Tasks.End(ctx, t, o)
}

// FollowPause overrides the embedded method, because the Pool follows the pauses of all its workers.
func (c *claims) FollowPause(_ context.Context, _ *slog.Logger, _ store.WorkerReport, apply func(bool)) (stop func()) {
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
