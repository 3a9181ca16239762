package worker

import (
	"context"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// handlerOf returns the handler of a task type: a function of the Go program, or an HTTP request.
func (w *worker) handlerOf(taskType string) task.Handler {
	if w.Handlers == nil {
		return w.handle
	}
	do := w.Handlers[taskType]
	if do == nil {
		do = w.Handlers[""]
	}
	return func(ctx context.Context, t *store.Task) error { return w.call(ctx, do, t) }
}

// call runs a function of the Go program. A task that the shutdown interrupts uses no attempt.
func (w *worker) call(ctx context.Context, do task.Handler, t *store.Task) error {
	ctx, done := w.pool.begin(ctx)
	defer done()
	err := do(ctx, t)
	if err != nil && w.pool.canceled.Err() != nil {
		return &taskfail.Failure{Kind: taskfail.Interrupted, Err: err}
	}
	return err
}

// begin counts a task as in flight until done is called, and returns a context that Cut cancels.
func (p *Pool) begin(ctx context.Context) (_ context.Context, done func()) {
	p.inFlight.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(p.canceled, cancel)
	return ctx, func() {
		stop()
		cancel()
		p.inFlight.Add(-1)
	}
}
