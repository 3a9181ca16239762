// Package task runs background work that an application enqueues in its own transactions, such as
// calls of a slow API, with retries and with limits on concurrency and rate.
//
//	var Classify = task.Define[Site]("Classify")
//
//	err := Classify.Add(ctx, outbox, tx, Site{ID: id})
//
//	types := task.Types(Classify.Handle(func(ctx context.Context, t *task.Of[Site]) error { ... }))
//
// Pass the types to package service, which creates the tables and runs a worker. For a smaller program,
// apply the migrations of migrate.Tasks, call OpenTable of the database's store with rowstore.OutboxTasks,
// and pass the result of its Tasks method to New. Other languages can enqueue with an INSERT.
//
// A task can run more than once, for example after a crash. Its ID does not change, so pass it to
// an API as the idempotency key. Complete makes a handler's writes to the same database take effect once.
//
// To read the source, begin with the comment on the type scheduler, which lists the reasons why a task can wait.
package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// Handler runs one attempt of a task. If it returns nil, the task is complete; see also Result. An error uses an
// attempt, and the task is retried after a delay. Reject, RetryAfter, Snooze, Throttle and HoldType request other outcomes.
//
// ctx ends at the task's timeout, when the worker has lost its claim, when the task is canceled (see ErrCanceled),
// and when Config.Grace has passed during a shutdown.
type Handler func(ctx context.Context, t *store.Task) error

// Type has the handler and the limits for the tasks of one type.
type Type struct {
	// Do is called for each attempt of a task. It is required.
	Do Handler

	// OnFailed runs after a task of this type has become FAILED, for any cause but a cancellation. It runs as a task of its
	// own, whose type has the suffix store.FailureSuffix, and which has the same payload and store.Task.Failure. The
	// worker's rates, Cost and SharedConcurrency do not apply to it. An entry of Config.Types for that type sets its own limits.
	// It requires the table outbox_tasks. Default: none.
	OnFailed Handler

	// Priority decides which type gets a free slot: a higher one goes first. Types with the same priority take turns.
	Priority int

	// Concurrency is the most tasks of this type that the worker runs at once. Default: Config.Concurrency.
	Concurrency int

	// GroupConcurrency is how many tasks of one group run at once, across all workers, which must
	// agree on it. It does not limit tasks without a group. 0: any number.
	GroupConcurrency int

	// GroupRate is how many tasks of one group start in a second, across all workers. It does not limit tasks
	// without a group. 0: any number.
	GroupRate float64

	// SharedConcurrency is how many tasks run at once, across all workers, which must agree on it. 0: any number.
	SharedConcurrency int

	// SharedRate is how many tasks of this type start in a second, across all workers. 0: any number.
	SharedRate float64

	// CostEstimate replaces the estimate of Config.Cost, as in new(400.0). 0 exempts the type from that limit.
	CostEstimate *float64

	// Timeout is how long one attempt may take. Default: Config.Timeout.
	Timeout time.Duration

	// MaxAttempts is the number of attempts after which a task is marked FAILED. Default: Config.MaxAttempts.
	MaxAttempts int

	// Schedule makes the worker enqueue a task of this type at each occurrence. Default: none.
	Schedule Schedule
}

// Config has the settings of a Worker. Tasks and either Types or Do are required.
type Config struct {
	// Tasks is the table from which the worker claims its tasks.
	Tasks store.Tasks

	// Types has the handlers, by the name of the task type. The worker leaves the tasks of other types to other workers.
	Types map[string]Type

	// Do handles the tasks of every type, instead of Types. The types then have no limits of their own.
	Do Handler

	// WrapHandler is applied once to each handler, for example to add logging or outriderotel.ContinueTrace.
	// Its result must pass on the context that it gets, or one derived from it. Default: none.
	WrapHandler func(Handler) Handler

	// Concurrency is the number of slots, each of which runs one task at a time. Default: 1.
	Concurrency int

	// Prefetch is how many claims the worker can hold beyond Concurrency: tasks that wait for a slot, and
	// tasks whose outcomes are not yet recorded. It keeps slots busy during claims, which speeds up short
	// handlers. A crash then affects up to Concurrency plus Prefetch tasks, and uses an attempt of each.
	// It skips types with a rate, a cost or a shared limit on concurrency, and cannot be combined with Every. Default: 0.
	Prefetch int

	// Every is a fixed delay between the end of a task and the next start in its slot. It applies
	// even with a backlog, and Wake does not shorten it. Default: none.
	Every time.Duration

	// Rate is how many tasks this worker starts in a second. For example, 0.5 allows one every two
	// seconds. 0: any number.
	Rate float64

	// SharedRate is how many tasks start in a second, across all workers with the same Name. Give them
	// the same value, because each applies its own. 0: any number.
	SharedRate float64

	// SharedConcurrency is how many tasks of the worker's types run at once, across all workers, which must
	// agree on it. Concurrency still limits each of them. 0: any number.
	SharedConcurrency int

	// Cost limits what the worker's types use together, across all workers. Default: no limit.
	Cost Cost

	// Name separates SharedRate and Cost from those of the table's workers with another name. Default: none.
	Name string

	// Timeout is how long a task may take, and sets the deadline of its context. Default: one hour.
	// On an adopted table without ClaimedBy, the context ends shortly before StuckAfter at the latest.
	Timeout time.Duration

	// MaxAttempts is the number of attempts after which a task is marked FAILED, and waits for an operator.
	// If its worker crashes during the last attempt, another task may have caused that. The task
	// therefore gets one more attempt, apart from the other tasks of those crashes. Default: 5.
	MaxAttempts int

	// Backoff increases the delay after each failed attempt. Default: the constant retry delay of Tasks.
	Backoff Backoff

	// RetryPolicy returns the delay after a failed attempt of a task type. Attempts are counted from 1.
	// The retry delay of Tasks, Backoff and RetryAfter remain minimums. It is called concurrently, and
	// not for a Snooze or Postpone that uses no attempt. Default: none.
	RetryPolicy func(taskType string, attempt int) time.Duration

	// MaxPostponements is how often one task can be postponed while other tasks complete. Each
	// further Postpone uses an attempt. Those within one retry delay count as one.
	// Default: 20; negative: no limit.
	MaxPostponements int

	// Grace is how long a task, or a claim that is in progress, can continue after the worker's context
	// has ended. A task that it interrupts uses no attempt, and is due at once. Default: 30 s.
	Grace time.Duration

	// Shutdown, if set, starts Grace when it ends. The end of the worker's context then only stops the
	// claims, and Run returns when the running tasks have ended. Default: the worker's context.
	Shutdown context.Context

	// Replaces lists the workers of the same table that this one replaces, as in a reload. It claims nothing
	// until their contexts have ended. Their remaining tasks of its types count toward its limits
	// on concurrency. Default: none.
	Replaces []*Worker

	// Poll is how often the worker checks for tasks that have become due. New tasks usually
	// start sooner; see also Wake. Default: 250 ms.
	Poll time.Duration

	// Keep is how long finished tasks stay in the table. Deleting a task also frees a unique key that
	// outlasts its completion. Default: they are never deleted.
	Keep time.Duration

	// Ended, if set, is called with the outcome and the duration of each attempt. It can be called concurrently.
	Ended func(t *store.Task, o store.Outcome, took time.Duration)

	// Logger receives failures and warnings. Default: slog.Default().
	Logger *slog.Logger
}

// Worker does tasks.
type Worker struct {
	cfg      Config
	features store.TaskFeatures
	kinds    []kind // without the state of a run
	wake     chan struct{}

	paused          atomic.Bool
	refusals        refusal.Tracker // by task type
	throttledGroups refusal.Tracker // by groupOf
	adjustments     adjustments
	batches         changedBatches
	usage           usageMeter

	scheduler atomic.Pointer[scheduler] // nil unless Run is running
}

// New makes a Worker.
func New(cfg Config) (*Worker, error) {
	if v := reflect.ValueOf(cfg.Tasks); v.Kind() == reflect.Pointer && v.IsNil() {
		cfg.Tasks = nil
	}
	if cfg.Tasks == nil || (cfg.Do == nil) == (len(cfg.Types) == 0) {
		return nil, errors.New("task: Config requires Tasks and exactly one of Types and Do")
	}
	if min(cfg.Concurrency, cfg.Prefetch, cfg.SharedConcurrency, cfg.MaxAttempts) < 0 ||
		min(cfg.Every, cfg.Grace, cfg.Timeout, cfg.Poll, cfg.Keep) < 0 || !(min(cfg.Rate, cfg.SharedRate) >= 0) { // a rate can be NaN
		return nil, errors.New("task: numbers and durations in Config must not be negative")
	}
	if cfg.Prefetch > 0 && cfg.Every > 0 {
		return nil, errors.New("task: Config.Prefetch cannot be combined with Every")
	}
	if err := errors.Join(cfg.Backoff.validate(cfg.Tasks.Features()), cfg.Cost.validate()); err != nil {
		return nil, err
	}
	cfg.Concurrency = cmp.Or(cfg.Concurrency, 1)
	cfg.Timeout = cmp.Or(cfg.Timeout, taskfail.DefaultTimeout)
	cfg.MaxAttempts = cmp.Or(cfg.MaxAttempts, 5)
	if cfg.MaxPostponements = cmp.Or(cfg.MaxPostponements, 20); cfg.MaxPostponements < 0 {
		cfg.MaxPostponements = math.MaxInt
	}
	cfg.Grace = cmp.Or(cfg.Grace, 30*time.Second)
	cfg.Poll = cmp.Or(cfg.Poll, taskfail.DefaultPoll)
	cfg.Replaces = slices.Clone(cfg.Replaces)
	cfg.Logger = errtext.ForWorker(cmp.Or(cfg.Logger, slog.Default()))
	w := &Worker{cfg: cfg, features: cfg.Tasks.Features(), wake: make(chan struct{}, 1)}
	w.usage.slot, w.usage.cost = means{}, means{}
	w.adjustments.added = make(chan struct{}, 1)
	w.batches.added = make(chan struct{}, 1)
	types, err := withFailureTypes(&cfg)
	if err != nil {
		return nil, err
	}
	if cfg.Do != nil {
		types = map[string]Type{"": {Do: cfg.Do}}
	}
	for name, t := range types {
		if t.Do == nil || name == "" && cfg.Do == nil || t.Concurrency < 0 || min(t.GroupConcurrency, t.SharedConcurrency, t.MaxAttempts) < 0 || t.Timeout < 0 || !(min(t.SharedRate, t.GroupRate) >= 0) {
			return nil, errors.New("task: Config.Types: " + name + ": a name and Do are required, and numbers must not be negative")
		}
		if cfg.WrapHandler != nil {
			if t.Do = cfg.WrapHandler(t.Do); t.Do == nil {
				return nil, errors.New("task: Config.WrapHandler has returned nil")
			}
		}
		t.Concurrency = cmp.Or(t.Concurrency, cfg.Concurrency)
		t.Timeout = cmp.Or(t.Timeout, cfg.Timeout)
		t.MaxAttempts = cmp.Or(t.MaxAttempts, cfg.MaxAttempts)
		k := kind{Type: t, name: name, ofFailures: cfg.isFailureType(name), timedOut: timeoutError{fmt.Sprintf(" (Timeout: %v)", t.Timeout)}}
		if err := k.setLimits(&cfg); err != nil {
			return nil, fmt.Errorf("task: Config.Types: %s: %w", name, err)
		}
		w.kinds = append(w.kinds, k)
	}
	if err := w.checkSchedules(); err != nil {
		return nil, err
	}
	return w, nil
}

// each is the time from one beginning to the next.
func each(rate float64) time.Duration {
	return time.Duration(min(float64(time.Second)/rate, math.MaxInt64/2))
}

// Wake has the worker look for tasks now, as after a transaction that has added one. It
// shortens neither pauses nor rates.
func (w *Worker) Wake() { signal(w.wake) }

// Run claims and runs tasks until ctx ends, and returns when the running tasks have ended too; see Config.Grace.
// While the database is unavailable, it keeps retrying. Do not call it again before it has returned.
//
// If the database has the ops tables, Run publishes the worker's Report there, and starts no task while an
// operator has paused the table's destination; see rowstore.Tasks.FollowPause.
func (w *Worker) Run(ctx context.Context) {
	stopReporting := w.cfg.Tasks.FollowPause(ctx, w.cfg.Logger, w.Report(), w.setPaused)
	defer stopReporting()
	claiming, release := withGrace(ctx, cmp.Or(w.cfg.Shutdown, ctx), w.cfg.Grace)
	defer release()
	s := newScheduler(ctx, claiming, w)

	var background sync.WaitGroup
	defer background.Wait()
	serving, stop := context.WithCancel(context.WithoutCancel(ctx)) // jobs can outlast ctx
	defer stop()
	background.Go(func() { _ = w.cfg.Tasks.Watch(ctx, w.Wake) }) // without it, Poll applies
	background.Go(func() { w.logWarnings(ctx) })
	background.Go(func() { s.reportTroubles(serving) })
	if w.cfg.Keep > 0 {
		background.Go(func() { w.clean(ctx) })
	}
	if w.features.Native {
		background.Go(func() { w.runSchedules(ctx) })
		background.Go(func() { w.endBatches(serving) })
		background.Go(func() { s.watchStops(serving) })
	}
	for _, old := range s.replaced {
		background.Go(func() { w.followReplaced(ctx, old) })
	}
	background.Go(func() { w.applyAdjustments(serving) })
	s.run(ctx)
}

// storeTimeout bounds each call of the store.
const storeTimeout = 30 * time.Second

// cleanEvery is how often tasks are removed that were done long ago.
const cleanEvery = time.Minute

func (w *Worker) clean(ctx context.Context) {
	for pause(ctx, min(cleanEvery, max(w.cfg.Keep, time.Second))) {
		for n := 1; n > 0 && ctx.Err() == nil; {
			cleaning, cancel := context.WithTimeout(ctx, storeTimeout)
			var err error
			n, err = w.cfg.Tasks.Clean(cleaning, w.cfg.Keep)
			cancel()
			if errors.Is(err, store.ErrRowRejected) { // the database can quote the row
				w.cfg.Logger.Warn("the database rejects the deletion of completed tasks", "error", errtext.Logged(err.Error()))
			} else if err != nil && ctx.Err() == nil {
				w.cfg.Logger.Warn("cannot delete completed tasks", "error", err)
			}
		}
	}
}

// pause waits for so long; false: ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	return ctxtime.Sleep(ctx, d)
}
