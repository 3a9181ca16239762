package worker

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// cancelRetry is the time between requests to cancel a task, until one reaches the process that runs it.
const cancelRetry = 2 * time.Second

var errCanceledUnseen = errors.New("the task was canceled after its worker had stopped; the result of that run is unknown")

// cancelInterrupted signals the handler that an earlier worker has started. The task keeps its group's slot
// while the endpoint finds that handler, and is then discarded.
func (w *worker) cancelInterrupted(ctx context.Context, t *store.Task) error {
	if w.Transport.Cancel(ctx, t.Record) == nil {
		return w.stillRunning(t, errCanceledUnseen)
	}
	return &taskfail.Failure{Kind: taskfail.Defer, Err: errCanceledUnseen, After: taskfail.MinDelay}
}

// send posts a task to the endpoint. If the task is canceled, it keeps waiting, because only the response
// shows that the handler has ended.
func (w *worker) send(ctx context.Context, t *store.Task) (result sink.Result) {
	w.pool.inFlight.Add(1)
	defer w.pool.inFlight.Add(-1)
	request, abort := context.WithCancel(taskcost.With(w.pool.canceled, taskcost.From(ctx)))
	defer abort()
	defer context.AfterFunc(ctx, func() {
		if !errors.Is(context.Cause(ctx), task.ErrCanceled) {
			abort()
			return
		}
		for w.Transport.Cancel(request, t.Record) != nil {
			if !ctxtime.Sleep(request, cancelRetry) {
				return
			}
		}
	})()
	w.Sink.Publish(request, sink.Batch{ //nolint:contextcheck // ctx ends it through abort
		Messages: []sink.Message{taskfail.MessageOf(t, "")},
		Report:   func(_ int, r sink.Result) { result = r },
	})
	return result
}
