package model

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/taskkit/emptytasks"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// outside runs functions one at a time outside the synctest bubble, where they can use the network.
// The virtual clock stands still meanwhile.
type outside struct {
	model *taskModel
	calls chan func()
	done  chan struct{}
	began time.Time // by the virtual clock
}

func serveOutside(m *taskModel) *outside {
	o := &outside{model: m, calls: make(chan func()), done: make(chan struct{})}
	go func() {
		for call := range o.calls {
			call()
			o.done <- struct{}{}
		}
	}()
	return o
}

func (o *outside) stop() { close(o.calls) }

func (o *outside) enter() *outside {
	o.began = time.Now()
	return o
}

// do first lets the database catch up with the virtual clock.
func (o *outside) do(f func()) {
	elapsed := time.Since(o.began)
	o.look(func() {
		o.model.advanceTo(elapsed)
		f()
	})
}

// look is for a function that does not use the database.
func (o *outside) look(f func()) {
	o.calls <- f
	<-o.done
}

// instance is one process. It is the store.Tasks of its worker, and shows each call to the model.
type instance struct {
	emptytasks.Queue
	walk    *taskWalk
	queue   *rowstore.Tasks
	latency *rand.Rand
	worker  *task.Worker
	dead    atomic.Bool
	running atomic.Int64 // calls of handle
	stop    func()       // shuts the worker down

	reported   map[*store.Task]bool
	unadjusted time.Duration // what AdjustCost has yet to receive

	stopChecks   int           // calls of StopRequests
	horizon      time.Duration // the longest store.TakeParams.Ahead
	slowestClaim time.Duration // by the virtual clock
}

func (w *taskWalk) startInstance() *instance {
	in := &instance{walk: w, reported: map[*store.Task]bool{}, latency: rand.New(rand.NewPCG(w.rand.Uint64(), 0))}
	w.outside.do(func() { in.queue = w.openQueue() })
	high := task.Type{Do: in.handle, Priority: 1, GroupConcurrency: w.groupLimitOf(highType)}
	low := task.Type{Do: in.handle, GroupConcurrency: w.groupLimitOf(lowType), Schedule: task.Schedule{Cron: "0 0 29 2 *"}}
	c := task.Config{Tasks: in, Concurrency: w.concurrency, Prefetch: w.prefetch, MaxAttempts: w.maxAttempts, Timeout: 24 * time.Hour, Grace: time.Second,
		Poll: 45 * time.Second, Logger: slog.New(slog.DiscardHandler)}
	if w.sharedRate {
		c.SharedRate = 1 / w.workerEvery().Seconds()
	}
	if w.lowRate {
		low.SharedRate = 1 / w.lowEvery().Seconds()
	}
	if w.instanceEvery > 0 {
		c.Rate = 1 / w.instanceEvery.Seconds()
	}
	w.configure(&c, &high, &low)
	peer := task.Type{Do: in.handle, GroupConcurrency: low.GroupConcurrency, GroupRate: low.GroupRate}
	c.Types = map[string]task.Type{highType: high, highPeer: high, lowType: low, lowPeer: peer}
	var err error
	if in.worker, err = task.New(c); err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { in.worker.Run(ctx) })
	in.stop = func() { cancel(); running.Wait() }
	return in
}

// kill ends the worker without a further write.
func (in *instance) kill() {
	in.dead.Store(true)
	in.stop()
}

// call returns store.ErrFenced after a crash.
func (in *instance) call(f func() error) error {
	err := store.ErrFenced
	in.walk.outside.do(func() {
		if !in.dead.Load() && in.walk.violation == "" {
			err = f()
		}
	})
	return err
}

// Take is slow at times under a limit that the types share, so that the claims of several instances interleave.
// Under an instance's rate, a slow claim also makes the worker claim its next tasks further ahead.
func (in *instance) Take(_ context.Context, p store.TakeParams) (results []store.TakeResult, err error) {
	if (in.walk.sharesLimit(lowPeer) || in.walk.instanceEvery > 0) && in.latency.IntN(3) == 0 {
		latency := in.walk.scaled(oneOf(in.latency, 2*time.Second, 5*time.Second))
		in.walk.outside.look(func() { in.slowestClaim = max(in.slowestClaim, latency) })
		synctestSleep(latency)
	}
	now := time.Now()
	err = in.call(func() (err error) {
		results, err = in.walk.take(in, p)
		for _, c := range tasksOf(results) {
			c.Start, c.Until = now.Add(time.Until(c.Start)), now.Add(time.Until(c.Until))
		}
		return err
	})
	return results, err
}

func (in *instance) Forecast(_ context.Context, claims []store.TypeParams, within time.Duration) (due map[string]bool) {
	_ = in.call(func() error { // after a crash, all types are unknown
		due = in.walk.forecast(in, claims, within)
		return nil
	})
	return due
}

func (in *instance) CountAttempt(_ context.Context, t *store.Task) error {
	return in.call(func() error { return in.walk.countAttempt(in, t) })
}

func (in *instance) Renew(_ context.Context, t *store.Task) (until time.Time, err error) {
	now := time.Now()
	err = in.call(func() (err error) {
		until, err = in.walk.renew(in, t)
		until = now.Add(time.Until(until))
		return err
	})
	return until, err
}

func (in *instance) End(_ context.Context, t *store.Task, o store.Outcome) error {
	return in.call(func() error { return in.walk.end(in, t, o) })
}

func (in *instance) RunSchedules(_ context.Context, p store.ScheduleParams) (result store.ScheduleResult, err error) {
	err = in.call(func() (err error) {
		result, err = in.walk.runSchedules(in, p)
		return err
	})
	result.Wait = 2 * time.Minute
	return result, err
}

func (*instance) Features() store.TaskFeatures { return store.TaskFeatures{Native: true, Delays: true} }

// handle acts as a request to the endpoint, whose handler continues if the worker stops waiting.
// The handler obeys a request to stop its task.
func (in *instance) handle(ctx context.Context, t *store.Task) error {
	if in.dead.Load() {
		return nil
	}
	running := in.running.Add(1)
	defer in.running.Add(-1)
	if early := time.Until(t.Start); early > 0 || running > int64(in.walk.concurrency) {
		in.walk.outside.do(func() {
			in.walk.violate("T6: task %s started %v early, as one of %d handlers", shortID(t.ID), max(0, early), running)
		})
	}
	run, others := in.walk.endpoint.start(t.ID)
	if run == nil {
		return task.ErrorOf(sink.Result{Status: sink.Retry, Class: sink.ClassThrottled, Err: httpsink.ErrTaskRunning})
	}
	in.walk.outside.do(func() { in.walk.started(t, others) })
	select {
	case <-run.ended:
	case <-ctx.Done():
		if !errors.Is(context.Cause(ctx), task.ErrCanceled) {
			return task.ErrorOf(sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: errors.New("the request was canceled")})
		}
		in.walk.endpoint.end(t.ID, task.ErrCanceled)
	}
	in.walk.outside.do(func() {
		in.walk.returned(t, run.err)
		in.report(ctx, t)
	})
	return run.err
}

// endpoint is the application. Like the clients, it does not start a task that is running.
type endpoint struct {
	mu      sync.Mutex
	runs    map[string]*handlerRun // by task ID
	succeed bool                   // handlers succeed at once
}

type handlerRun struct {
	ended chan struct{}
	err   error
}

// start returns nil if the task is running. others are the IDs of the other running tasks.
func (e *endpoint) start(id string) (_ *handlerRun, others []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.runs[id] != nil {
		return nil, nil
	}
	run, others := &handlerRun{ended: make(chan struct{})}, slices.Collect(maps.Keys(e.runs))
	if e.succeed {
		close(run.ended)
	} else {
		e.runs[id] = run
	}
	return run, others
}

func (e *endpoint) running() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Sorted(maps.Keys(e.runs))
}

func (e *endpoint) end(id string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if run := e.runs[id]; run != nil {
		run.err = err
		close(run.ended)
		delete(e.runs, id)
	}
}

func (e *endpoint) succeedFromNow() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, run := range e.runs {
		close(run.ended)
	}
	e.runs, e.succeed = nil, true
}
