package task

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/store"
)

// claimLatency is the duration of each call of a backlogQueue.
const claimLatency = 6 * time.Millisecond

// backlogQueue is a distant store whose types never run out of tasks. It applies one rate to each claim.
type backlogQueue struct {
	queue
	prepare func(n int, t *store.Task) // changes the nth task
	stops   bool                       // the tasks with Deferred have a request to stop

	stopChecks int
	made       int
	returned   []*store.Task // the next to be claimed
	nextAt     map[string]time.Time
	claimed    map[string]time.Time // by ID, until the outcome
	claims     int
	most       int // of claimed
	released   int
	starts     []handlerStart
	running    int
	busiest    int // the most of running
}

type handlerStart struct {
	*store.Task
	at       time.Time
	waited   time.Duration // since its claim
	timeout  time.Duration
	instance int
}

func (*backlogQueue) Features() store.TaskFeatures { return store.TaskFeatures{Native: true} }

func (q *backlogQueue) Take(_ context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	began := time.Now()
	time.Sleep(claimLatency)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.claims++
	for _, s := range p.Outcomes {
		s.Recorded = true
		delete(q.claimed, s.Task.ID)
	}
	results, total := nothing(p), 0
	for before := -1; total > before; {
		before = total
		for i, one := range p.Types {
			r := &results[i]
			switch {
			case r.Wait != store.TakeWait{}:
			case total >= min(p.Size, one.Room), len(r.Tasks) >= one.Size, len(r.Tasks) > 0 && p.Singly(one.Type):
				r.Wait.Reason = store.WaitConcurrency
			default:
				total += q.takeNext(one, began, p.Ahead, total, r)
			}
		}
	}
	for i, r := range results {
		if n := len(r.Tasks); n > 0 && r.Tasks[n-1].Start.After(time.Now()) {
			results[i].Wait = rateOf(p.Types[i])
		}
	}
	return results, nil
}

// rateOf returns the slowest rate of a type.
func rateOf(p store.TypeParams) store.TakeWait {
	if len(p.Rates) == 0 || p.Pace.Every > p.Rates[0].Every {
		return store.TakeWait{Reason: store.WaitInstanceRate}
	}
	return store.TakeWait{Reason: store.WaitRate, OfType: p.Type != "" && p.Rates[0].Name == p.Type}
}

// takeNext adds a task to a result and returns 1, or else sets its wait.
func (q *backlogQueue) takeNext(p store.TypeParams, began time.Time, ahead time.Duration, index int, r *store.TakeResult) int {
	for _, limit := range p.Concurrency {
		if len(q.claimed) >= limit.Limit {
			r.Wait.Reason = store.WaitSharedConcurrency
			return 0
		}
	}
	now := time.Now()
	start := later(now, began.Add(p.Pace.After))
	if len(p.Rates) > 0 {
		start = later(start, q.nextAt[p.Rates[0].Name])
	}
	if early := start.Sub(now) - ahead; early > 0 {
		r.Wait = rateOf(p)
		r.Wait.For = early
		return 0
	}
	t := q.next(p.Type)
	if p.Admit != nil && !p.Admit(index, t) {
		q.returned = append(q.returned, t)
		r.Wait.Reason = store.WaitConcurrency
		return 0
	}
	if len(p.Rates) > 0 {
		q.nextAt[p.Rates[0].Name] = start.Add(p.Rates[0].Every)
	}
	t.Start, t.Until = start, now.Add(time.Hour)
	q.claimed[t.ID] = now
	q.most = max(q.most, len(q.claimed))
	r.Tasks = append(r.Tasks, t)
	return 1
}

func (q *backlogQueue) StopRequests(_ context.Context, tasks []*store.Task) ([]*store.Task, error) {
	time.Sleep(claimLatency)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopChecks++
	return slices.DeleteFunc(tasks, func(t *store.Task) bool { return !q.stops || !t.Deferred }), nil
}

func (q *backlogQueue) next(taskType string) *store.Task {
	if i := slices.IndexFunc(q.returned, func(t *store.Task) bool { return t.Type == taskType }); i >= 0 {
		t := q.returned[i]
		q.returned = slices.Delete(q.returned, i, i+1)
		return t
	}
	q.made++
	t := &store.Task{Record: &outrider.Record{Event: outrider.Event{ID: fmt.Sprint(q.made), Type: taskType}, Attempts: 1}}
	if q.prepare != nil {
		q.prepare(q.made, t)
	}
	return t
}

func (q *backlogQueue) End(_ context.Context, t *store.Task, o store.Outcome) error {
	time.Sleep(claimLatency)
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.claimed, t.ID)
	if o.State != store.Pending {
		return nil
	}
	if !o.Unstarted || o.Attempts != t.Attempts-1 {
		return fmt.Errorf("%w: released as %+v", store.ErrFenced, o)
	}
	q.released++
	return nil
}

func (q *backlogQueue) counts() (claimed, running, released int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.claimed), q.running, q.released
}

// backlogRun is a test of some instances with one configuration.
type backlogRun struct {
	Config
	types     map[string]Type // without Do; default: the type a
	instances int             // default: 1
	handle    func(*store.Task) error
	prepare   func(n int, t *store.Task)
	stops     bool // see backlogQueue
	// during runs beside the workers, which then stop. Default: it waits for ten seconds.
	during func(q *backlogQueue, first *Worker, stop func())
}

func takes(d time.Duration) func(*store.Task) error {
	return func(*store.Task) error { time.Sleep(d); return nil }
}

func (r backlogRun) run(t *testing.T) *backlogQueue {
	t.Helper()
	q := &backlogQueue{prepare: r.prepare, stops: r.stops, nextAt: map[string]time.Time{}, claimed: map[string]time.Time{}}
	if r.types == nil {
		r.types = map[string]Type{"a": {}}
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		var workers []*Worker
		for instance := range max(1, r.instances) {
			w, err := New(r.config(q, instance))
			if err != nil {
				t.Fatal(err)
			}
			workers = append(workers, w)
			running.Go(func() { w.Run(ctx) })
		}
		if r.during == nil {
			time.Sleep(10 * time.Second)
		} else {
			r.during(q, workers[0], stop)
		}
		stop()
		running.Wait()
	})
	if len(q.claimed) > 0 {
		t.Errorf("%d claims remain after the stop", len(q.claimed))
	}
	return q
}

func (r backlogRun) config(q *backlogQueue, instance int) Config {
	c := r.Config
	c.Tasks, c.Types, c.Logger = q, map[string]Type{}, slog.New(slog.DiscardHandler)
	for name, t := range r.types {
		t.Do = func(ctx context.Context, t *store.Task) error {
			deadline, _ := ctx.Deadline()
			q.mu.Lock()
			q.starts = append(q.starts, handlerStart{t, time.Now(), time.Since(q.claimed[t.ID]), time.Until(deadline), instance})
			q.running++
			q.busiest = max(q.busiest, q.running)
			q.mu.Unlock()
			defer func() {
				q.mu.Lock()
				defer q.mu.Unlock()
				q.running--
			}()
			return r.handle(t)
		}
		c.Types[name] = t
	}
	return c
}

func (q *backlogQueue) startsWhere(match func(handlerStart) bool) []handlerStart {
	return slices.DeleteFunc(slices.Clone(q.starts), func(s handlerStart) bool { return !match(s) })
}

func (q *backlogQueue) startsOf(taskType string) []handlerStart {
	return q.startsWhere(func(s handlerStart) bool { return s.Type == taskType })
}

// wantRate checks the starts of ten seconds.
func wantRate(t *testing.T, starts []handlerStart, rate float64) {
	t.Helper()
	if float64(len(starts)) < 0.98*10*rate {
		t.Errorf("%d tasks started in ten seconds at %v/s", len(starts), rate)
	}
	for i, s := range starts[1:] {
		if gap := s.at.Sub(starts[i].at); gap < each(rate) || s.waited > time.Second {
			t.Fatalf("task %d started %v after the last one, and %v after its claim", i+1, gap, s.waited)
		}
	}
}

func TestBacklogRunsAtItsRate(t *testing.T) {
	t.Parallel()
	for _, rate := range []float64{500, 30, 2} {
		for name, r := range map[string]backlogRun{
			"instance":     {Config: Config{Rate: rate}},
			"worker":       {Config: Config{SharedRate: rate}},
			"type":         {types: map[string]Type{"a": {SharedRate: rate}}},
			"slower share": {Config: Config{SharedRate: rate, Rate: 2 * rate}},
			"faster share": {Config: Config{SharedRate: 2 * rate, Rate: rate}},
			"prefetch":     {Config: Config{SharedRate: rate, Prefetch: 100}},
		} {
			t.Run(fmt.Sprint(name, " ", rate), func(t *testing.T) {
				r.Concurrency, r.handle = 200, takes(200*time.Millisecond)
				q := r.run(t)
				if wantRate(t, q.starts, rate); q.most > r.Concurrency {
					t.Errorf("the worker had %d claims", q.most)
				}
			})
		}
	}
}

// The reference advises slots for the rate times a handler's duration plus a tenth of a second.
func TestAdvisedSlotsReachARate(t *testing.T) {
	t.Parallel()
	for rate, took := range map[float64]time.Duration{500: 200 * time.Millisecond, 200: 0, 20: time.Second} {
		slots := int(rate * (took + 100*time.Millisecond).Seconds())
		wantRate(t, backlogRun{Config: Config{Concurrency: slots, SharedRate: rate}, handle: takes(took)}.run(t).starts, rate)
		wantRate(t, backlogRun{Config: Config{Concurrency: slots}, types: map[string]Type{"a": {SharedRate: rate}}, handle: takes(took)}.run(t).starts, rate)
	}
}

func TestInstancesAndTypesShareARate(t *testing.T) {
	t.Parallel()
	for _, instances := range []int{1, 3, 12} {
		for _, rate := range []float64{500, 40} {
			q := backlogRun{Config: Config{Concurrency: 200, SharedRate: rate}, types: map[string]Type{"a": {}, "b": {}}, instances: instances, handle: takes(200 * time.Millisecond)}.run(t)
			wantRate(t, q.starts, rate)
			if n := len(q.startsOf("a")); n < len(q.starts)/3 || n > 2*len(q.starts)/3 {
				t.Errorf("%d instances at %v/s: one of two types had %d of %d starts", instances, rate, n, len(q.starts))
			}
			for instance := range instances {
				if n := len(q.startsWhere(func(s handlerStart) bool { return s.instance == instance })); n < len(q.starts)/instances/4 {
					t.Errorf("%d instances at %v/s: one had %d of %d starts", instances, rate, n, len(q.starts))
				}
			}
		}
	}
}

func TestSlowTypeWastesNoInstanceRate(t *testing.T) {
	t.Parallel()
	for concurrency, slow := range map[int]float64{2: 1, 6: 20, 100: 20, 200: 1} {
		q := backlogRun{Config: Config{Concurrency: concurrency, Rate: 50}, types: map[string]Type{"slow": {SharedRate: slow}, "b": {}}, handle: takes(time.Millisecond)}.run(t)
		if wantRate(t, q.starts, 50); len(q.startsOf("slow")) < int(7*slow) {
			t.Errorf("%d slots: the slow type started %d tasks", concurrency, len(q.startsOf("slow")))
		}
	}
}

func TestSlowHandlersLeaveSlotsToATypeWithARate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		Config
		rated Type
		took  time.Duration
		slow  int // the fewest starts of the other type
	}{
		"higher":        {Config{Concurrency: 4}, Type{SharedRate: 5, Priority: 1}, 10 * time.Millisecond, 12},
		"equal":         {Config{Concurrency: 10}, Type{SharedRate: 2}, 10 * time.Millisecond, 36},
		"several slots": {Config{Concurrency: 20}, Type{SharedRate: 5}, 500 * time.Millisecond, 60},
		"instance rate": {Config{Concurrency: 4, Rate: 1000}, Type{SharedRate: 5}, 10 * time.Millisecond, 12},
		"prefetch":      {Config{Concurrency: 4, Prefetch: 8}, Type{SharedRate: 5}, 10 * time.Millisecond, 12},
	} {
		q := backlogRun{Config: c.Config, types: map[string]Type{"slow": {}, "rated": c.rated}, handle: func(t *store.Task) error {
			if t.Type == "slow" {
				return takes(3 * time.Second)(t)
			}
			return takes(c.took)(t)
		}}.run(t)
		if rated, slow := len(q.startsOf("rated")), len(q.startsOf("slow")); float64(rated) < 8*c.rated.SharedRate || slow < c.slow {
			t.Errorf("%s: %d tasks started under the rate, and %d slow ones", name, rated, slow)
		}
	}
}

func TestMoreTypesWithRatesThanSlots(t *testing.T) {
	t.Parallel()
	for _, prefetch := range []int{0, 8} {
		types := map[string]Type{"plain": {}}
		for i := range 6 {
			types[fmt.Sprint(i)] = Type{SharedRate: 5}
		}
		q := backlogRun{Config: Config{Concurrency: 4, Prefetch: prefetch}, types: types, handle: takes(500 * time.Millisecond)}.run(t)
		for name := range types {
			if n := len(q.startsOf(name)); n < 8 || len(q.starts) < 72 {
				t.Errorf("prefetch %d: type %s had %d of %d starts", prefetch, name, n, len(q.starts))
			}
		}
	}
}

func TestWaitingTasksAreReleased(t *testing.T) {
	t.Parallel()
	const at = 3 * time.Second
	for wait, c := range map[string]Config{"rate": {Concurrency: 200, SharedRate: 100}, "instance rate": {Concurrency: 200, Rate: 100}, "slot": {Concurrency: 2, Prefetch: 30}} {
		for cause, refusal := range map[string]error{"stop": nil, "pause": nil, "hold": HoldType(errQuota, time.Minute), "group": Throttle(errQuota, time.Minute)} {
			t.Run(wait+" "+cause, func(t *testing.T) {
				var began time.Time
				var refusing sync.Once
				q := backlogRun{Config: c, prepare: func(_ int, t *store.Task) {
					if began.IsZero() {
						began = time.Now()
					}
					if time.Since(began) < at { // the store would hold the group from then on
						t.Group = "g"
					}
				}, handle: func(*store.Task) (err error) {
					if time.Sleep(19 * time.Millisecond); time.Since(began) > at {
						refusing.Do(func() { err = refusal })
					}
					return err
				}, during: func(q *backlogQueue, w *Worker, stop func()) {
					time.Sleep(at)
					switch cause {
					case "stop":
						stop()
					case "pause":
						w.setPaused(true)
					}
					time.Sleep(70 * time.Millisecond)
					if claimed, _, released := q.counts(); released < 10 || claimed > 0 && cause != "group" {
						t.Errorf("%d tasks are claimed, and %d were released", claimed, released)
					}
					time.Sleep(500 * time.Millisecond)
				}}.run(t)
				if late := q.startsWhere(func(s handlerStart) bool { return s.Group != "" && s.at.Sub(began) > at+20*time.Millisecond }); len(late) > 0 {
					t.Errorf("%d tasks started afterward", len(late))
				}
			})
		}
	}
}

func TestOutageStartsOnlyItsProbes(t *testing.T) {
	t.Parallel()
	for _, c := range []Config{{Concurrency: 200, SharedRate: 100}, {Concurrency: 2, Prefetch: 30}} {
		var began time.Time
		q := backlogRun{Config: c, prepare: func(n int, _ *store.Task) {
			if n == 1 {
				began = time.Now()
			}
		}, handle: func(*store.Task) error {
			if time.Sleep(5 * time.Millisecond); time.Since(began) > 5*time.Second {
				return Throttle(errQuota, 0)
			}
			return nil
		}}.run(t)
		if n := len(q.startsWhere(func(s handlerStart) bool { return s.at.Sub(began) > 5*time.Second })); n < 4 || n > 8 {
			t.Errorf("%+v: %d tasks started during the outage", c, n)
		}
	}
}

func TestTimeoutBeginsWithTheHandler(t *testing.T) {
	t.Parallel()
	for _, c := range []Config{{Concurrency: 200, SharedRate: 100}, {Concurrency: 2, Prefetch: 30}} {
		c.Timeout = 30 * time.Millisecond
		q := backlogRun{Config: c, handle: takes(20 * time.Millisecond)}.run(t)
		waited := q.startsWhere(func(s handlerStart) bool { return s.waited > c.Timeout })
		if len(waited) == 0 || slices.ContainsFunc(waited, func(s handlerStart) bool { return s.timeout != c.Timeout }) {
			t.Errorf("%d tasks waited, and not all had their whole timeout", len(waited))
		}
	}
}

func TestUnsentTaskReturnsItsInstanceRate(t *testing.T) {
	t.Parallel()
	q := backlogRun{Config: Config{Rate: 1.0 / 3600}, handle: func(t *store.Task) error {
		if t.ID == "1" {
			return &taskfail.Failure{Kind: taskfail.Unsent, Err: errors.New("not sent")}
		}
		return nil
	}}.run(t)
	if len(q.starts) != 2 {
		t.Errorf("%d tasks started, want 2", len(q.starts))
	}
}
