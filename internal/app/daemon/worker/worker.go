package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/text/errtext"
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
	route     routeRefusal
	scheduler *task.Worker
	log       *slog.Logger
}

func newWorker(p *Pool, e Endpoint, tasks *rowstore.Tasks, replaces []*task.Worker) (w *worker, err error) {
	w = &worker{Endpoint: e, pool: p, log: p.cfg.Logger.With("worker", e.Name)}
	w.claims = &claims{Tasks: tasks, retryDelay: e.RetryDelay, signalsCancel: e.Transport != nil}
	w.claims.breaker = &breaker{transport: e.Transport, local: e.Parent != nil, log: w.log}
	w.claims.gateway = &gatewayErrors{concurrency: e.Concurrency, tasks: map[string]gatewayHistory{}}
	w.claims.timeoutOf = w.timeoutOf
	w.claims.remote = e.HasEndpoint()
	w.claims.schedules = &declarations{endpoint: e}
	margin := timeoutMargin
	if e.Handlers != nil {
		margin = 0
		w.log = errtext.InApplication(w.log)
	}
	c := task.Config{
		Tasks: w.claims, Types: map[string]task.Type{}, Concurrency: e.Concurrency, Prefetch: e.Prefetch, Every: e.Every, Poll: e.Poll,
		Rate: e.InstanceRate.PerSecond, SharedRate: e.Rate.PerSecond, MaxAttempts: e.MaxAttempts, SharedConcurrency: e.SharedConcurrency,
		Timeout: e.Timeout + margin, Grace: p.cfg.Relay.SoftTimeout + InterruptWait() + timeoutMargin, Ended: w.ended, Logger: w.log,
		Shutdown: p.canceled, Replaces: replaces, RetryPolicy: e.DefaultDelayAfter,
	}
	if e.Backoff != nil {
		c.Backoff = task.Backoff{Base: e.FirstRetryDelay(), Cap: e.Backoff.Cap}
	}
	if e.Cost != nil {
		c.Cost = task.Cost{Rate: e.Cost.Rate.PerSecond, Estimate: float64(e.Cost.Estimate)}
	}
	for _, t := range e.Types {
		typed := task.Type{Do: w.handlerOf(t.Name), Priority: t.Priority, Concurrency: t.Concurrency, SharedRate: t.Rate.PerSecond,
			SharedConcurrency: t.SharedConcurrency, GroupRate: t.GroupRate.PerSecond,
			GroupConcurrency: t.GroupConcurrency, Timeout: cmp.Or(t.Timeout, e.Timeout) + margin, MaxAttempts: t.MaxAttempts}
		if t.Cost != nil {
			typed.CostEstimate = new(float64(t.Cost.Estimate))
		}
		if t.OnFailed {
			typed.OnFailed = w.handlerOf(t.Name + store.FailureSuffix)
		}
		c.Types[t.Name] = typed
	}
	if len(e.Types) == 0 {
		c.Do = w.handlerOf("")
	} else {
		c.Name = "worker:" + e.Name
	}
	w.scheduler, err = task.New(c)
	return w, err
}

// handle implements task.Handler.
func (w *worker) handle(ctx context.Context, t *store.Task) error {
	if t.Canceled {
		return w.cancelInterrupted(ctx, t)
	}
	began := time.Now()
	r := w.checkRoute(ctx, t, began, w.sendDetectingCrashes(ctx, t))
	if r.Status != sink.Delivered && w.pool.canceled.Err() != nil {
		return &taskfail.Failure{Kind: taskfail.Abandoned, Err: r.Err, Timeout: w.timeoutOf(t), Unanswered: w.mayContinue(r)}
	}
	w.claims.breaker.record(r)
	switch {
	case errors.Is(r.Err, httpsink.ErrTaskRunning):
		return w.stillRunning(t, r.Err)
	case errors.Is(r.Err, httpsink.ErrTaskInterrupted), errors.As(r.Err, new(taskfail.WaitError)):
		return task.ErrorOf(r)
	case r.Class == sink.ClassThrottled && t.Group != "":
		return &taskfail.Failure{Kind: taskfail.GroupThrottled, Err: r.Err, Class: r.Class, After: cmp.Or(r.RetryAfter, w.RetryDelay)}
	case r.Status == sink.NotSent, r.Class == sink.ClassThrottled, w.hasWrongURL(ctx, t, r):
		return w.refused(ctx, t, r)
	case r.Status == sink.Delivered:
		return task.Result(ctx, r.Receipt)
	}
	f := taskfail.OfResult(r)
	f.Unanswered = w.mayContinue(r)
	if r.Status == sink.Retry {
		f.Kind = taskfail.ErrorResponse
	}
	return f
}

// mayContinue reports whether the handler of a request can still be running. A connection can be lost at any proxy,
// whereas the channel of embedded mode ends only with the application.
func (w *worker) mayContinue(r sink.Result) bool {
	return r.Status == sink.Unknown && (r.Class == sink.ClassTimeout || w.HasEndpoint())
}

func (w *worker) probe(ctx context.Context, t *store.Task) (handled []string, _ error) {
	ctx, done := w.pool.begin(ctx)
	defer done()
	return w.Transport.HandledTypes(ctx, t.Record)
}

// refusesType probes the endpoint, and reports whether it lacks the handler of a task or rejects
// the worker's signature.
func (w *worker) refusesType(ctx context.Context, t *store.Task) bool {
	handled, err := w.probe(ctx, t)
	return errors.Is(err, httpsink.ErrProbeRejected) || err == nil && !slices.Contains(handled, t.Type)
}

// refused describes a refusal to the scheduler, which compares it with the results of other tasks.
func (w *worker) refused(ctx context.Context, t *store.Task, r sink.Result) error {
	certain := r.Status == sink.NotSent && w.refusesType(ctx, t)
	refused := refusal.Refusal{Row: t.ID, Group: t.Type, Result: r, Allowance: refusal.Allowance(r.Class), RetryDelay: w.RetryDelay, Pace: true, Certain: certain}
	return &taskfail.Failure{Kind: taskfail.Refused, Err: r.Err, Refusal: &refused}
}

// outage returns nil unless the endpoint is down, or refuses a task type.
func (w *worker) outage() *fault {
	down := w.claims.breaker.outage()
	if since, err := w.scheduler.Outage(); down == nil && err != nil && w.Handlers == nil {
		return &fault{err, since}
	}
	return down
}

// stillRunning defers a task until its endpoint is asked again whether an earlier handler has ended.
func (w *worker) stillRunning(t *store.Task, err error) error {
	delay := max(min(w.RetryDelay, taskfail.ResendInterval), taskfail.MinDelay)
	return &taskfail.Failure{Kind: taskfail.Running, Err: err, After: delay, Timeout: w.timeoutOf(t)}
}

func (w *worker) timeoutOf(t *store.Task) time.Duration {
	if i := slices.IndexFunc(w.Types, func(k config.TaskType) bool { return k.Name == t.Type }); i >= 0 {
		return cmp.Or(w.Types[i].Timeout, w.Timeout)
	}
	return w.Timeout
}
