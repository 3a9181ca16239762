package task

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/store"
)

const idleTestPoll = 250 * time.Millisecond

// timedQueue has one task of the type b and one occurrence, both due at the same time. It counts its queries.
type timedQueue struct {
	queue
	counting                     sync.Mutex
	due                          time.Time
	occurred                     time.Time
	forecasts, claims, schedules int
}

func (q *timedQueue) Forecast(_ context.Context, _ []store.TypeParams, within time.Duration) map[string]bool {
	q.counting.Lock()
	defer q.counting.Unlock()
	q.forecasts++
	return map[string]bool{"a": false, "b": len(q.waiting) > 0 && time.Until(q.due) <= within, "c": false}
}

func (q *timedQueue) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	q.counting.Lock()
	defer q.counting.Unlock()
	if q.claims++; time.Until(q.due) > 0 {
		return nothing(p), nil
	}
	return q.queue.Take(ctx, p)
}

func (*timedQueue) Features() store.TaskFeatures { return store.TaskFeatures{Native: true} }

func (q *timedQueue) RunSchedules(_ context.Context, p store.ScheduleParams) (store.ScheduleResult, error) {
	q.counting.Lock()
	defer q.counting.Unlock()
	q.schedules++
	wait := max(p.MaxWait, schedulePoll)
	if left := time.Until(q.due); left > 0 {
		wait = min(wait, left)
	} else if q.occurred.IsZero() {
		q.occurred = time.Now()
	}
	return store.ScheduleResult{Wait: wait}, nil
}

// during returns the numbers of forecasts, claims and polls of schedules in the next period.
func (q *timedQueue) during(period time.Duration) [3]int {
	q.counting.Lock()
	q.forecasts, q.claims, q.schedules = 0, 0, 0
	q.counting.Unlock()
	<-time.After(period)
	q.counting.Lock()
	defer q.counting.Unlock()
	return [3]int{q.forecasts, q.claims, q.schedules}
}

// startIdle returns after two idle minutes. started receives the time at which the task runs.
func startIdle(ctx context.Context, t *testing.T, dueIn time.Duration) (w *Worker, q *timedQueue, started chan time.Time) {
	t.Helper()
	q, started = &timedQueue{due: time.Now().Add(dueIn)}, make(chan time.Time, 1)
	q.add("b-1")
	each := Type{Do: func(context.Context, *store.Task) error { started <- time.Now(); return nil }}
	w, err := New(Config{Tasks: q, Poll: idleTestPoll, Types: map[string]Type{"a": each, "b": each, "c": each}})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { w.Run(ctx) })
	t.Cleanup(running.Wait)
	<-time.After(2*time.Minute + time.Millisecond)
	return w, q, started
}

func withSilence(ctx context.Context) context.Context {
	return idle.With(ctx, idle.NewSilence(idle.MaxInterval))
}

func TestIdleWorkerAsksOnceForAllTypes(t *testing.T) {
	for _, c := range []struct {
		name string
		with func(context.Context) context.Context
		want [3]int
	}{
		{"default", func(ctx context.Context) context.Context { return ctx }, [3]int{240, 0, 20}},
		{"slow polls", withSilence, [3]int{6, 0, 6}},
		{"poll is set", func(ctx context.Context) context.Context { return idle.Fix(withSilence(ctx), idle.WorkerPoll) }, [3]int{240, 0, 6}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, q, _ := startIdle(c.with(t.Context()), t, time.Hour)
			if got := q.during(time.Minute); got != c.want {
				t.Errorf("%s: forecasts, claims and polls of schedules in a minute: %v, want %v", c.name, got, c.want)
			}
			w.Wake()
			if got := q.during(2 * time.Second); got[0] < 7 || got[1] > 0 {
				t.Errorf("%s: after a wake-up: %v", c.name, got)
			}
		})
	}
}

func TestSlowPollsMeetDueTimes(t *testing.T) {
	for offset := time.Duration(0); offset < idle.MaxInterval; offset += 370 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			_, q, started := startIdle(withSilence(t.Context()), t, 5*time.Minute+offset)
			if got := q.during(time.Until(q.due) - time.Millisecond); got[1] > 0 {
				t.Errorf("offset %v: %d claims before the task was due", offset, got[1])
			}
			late := (<-started).Sub(q.due)
			if synctest.Wait(); late > idleTestPoll || !q.occurred.Equal(q.due) {
				t.Errorf("offset %v: the task was %v late, and the occurrence %v", offset, late, q.occurred.Sub(q.due))
			}
		})
	}
}
