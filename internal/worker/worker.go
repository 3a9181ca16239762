package worker

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// timeoutMargin lets a request end before the scheduler cancels it. Only the request knows
// whether it reached the application.
const timeoutMargin = 5 * time.Second

// worker sends tasks to one endpoint.
type worker struct {
	Endpoint
	pool      *Pool
	claims    *claims
	scheduler *task.Worker
	log       *slog.Logger
}

func newWorker(p *Pool, e Endpoint, tasks *rowstore.Tasks) (w *worker, err error) {
	w = &worker{Endpoint: e, pool: p, log: p.cfg.Logger.With("worker", e.Name)}
	w.claims = &claims{Tasks: tasks, breaker: &breaker{probe: e.Probe, log: w.log}}
	c := task.Config{
		Tasks: w.claims, Types: map[string]task.Type{}, Concurrency: e.Concurrency, Every: e.Every, Poll: e.Poll,
		Rate: float64(e.InstanceRate), SharedRate: float64(e.Rate), MaxAttempts: e.MaxAttempts,
		Timeout: e.Timeout + timeoutMargin, Grace: p.cfg.Relay.SoftTimeout + timeoutMargin, Ended: p.ended, Logger: w.log,
	}
	for _, t := range e.Types {
		c.Types[t.Name] = task.Type{Do: w.handle, Priority: t.Priority, Concurrency: t.Concurrency, SharedRate: float64(t.Rate),
			Timeout: cmp.Or(t.Timeout, e.Timeout) + timeoutMargin, MaxAttempts: t.MaxAttempts}
	}
	if len(e.Types) == 0 {
		c.Do = w.handle
	} else {
		w.claims.rateName = "worker:" + e.Name
	}
	w.scheduler, err = task.New(c)
	return w, err
}

func (w *worker) setPaused(paused bool) {
	switch {
	case w.claims.paused.Swap(paused) == paused:
	case paused:
		w.log.Info("worker paused")
	default:
		w.log.Info("worker resumed")
		w.scheduler.Wake()
	}
}

// handle implements task.Handler.
func (w *worker) handle(ctx context.Context, t *store.Task) error {
	r := w.send(ctx, t)
	if r.Status == sink.Delivered {
		w.claims.breaker.record(r)
		return task.Result(ctx, r.Receipt)
	}
	if w.pool.canceled.Err() != nil {
		return deferral(r, 0)
	}
	switch down := w.claims.breaker.record(r); {
	case r.Status == sink.NotSent && down: // the breaker paces the retries
		return deferral(r, min(w.RetryDelay, probeInterval))
	case r.Status == sink.NotSent, r.Class == sink.ClassThrottled:
		return deferral(r, w.RetryDelay)
	}
	return task.ErrorOf(r)
}

func (w *worker) send(ctx context.Context, t *store.Task) (result sink.Result) {
	w.pool.inFlight.Add(1)
	defer w.pool.inFlight.Add(-1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.pool.canceled, cancel)() //nolint:contextcheck // a second cause of cancellation
	w.Sink.Publish(ctx, sink.Batch{
		Messages: []sink.Message{{Record: t.Record, Redelivery: t.Again || t.Attempts > 1}},
		Report:   func(_ int, r sink.Result) { result = r },
	})
	return result
}

// deferral returns a task to the queue without using an attempt. Retry-After overrides the delay.
func deferral(r sink.Result, delay time.Duration) error {
	return fmt.Errorf("%w: %s", task.Snooze(cmp.Or(r.RetryAfter, delay)), r.Err.Error())
}
