package task

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/store"
)

var errQuota = errors.New("the quota is exhausted")

// heldQueue adds due times and a shared hold to a queue of one type. The first task that is due goes first,
// as if each had a higher priority than the next.
type heldQueue struct {
	*queue
	due    map[string]time.Time
	inTurn bool // instead, a task that has run goes last
	until  time.Time
	holds  []time.Duration // those that began while the type was not held
}

func (*heldQueue) Features() store.TaskFeatures {
	return store.TaskFeatures{Delays: true, SharedHolds: true, RetryDelay: 30 * time.Second}
}

func (q *heldQueue) Take(_ context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if now.Before(q.until) || len(p.Outcomes) >= p.Size {
		return nothing(p), nil
	}
	i := slices.IndexFunc(q.waiting, func(t *store.Task) bool { return !q.due[t.ID].After(now) && !slices.Contains(p.Except, t.Type) })
	if i < 0 {
		return nothing(p), nil
	}
	t := *q.waiting[i]
	t.Record = new(*t.Record)
	t.Attempts++
	t.Group, t.Until = t.ID, time.Now().Add(1000*time.Hour)
	q.due[t.ID] = t.Until
	return []store.TakeResult{{Tasks: []*store.Task{&t}}}, nil
}

func (q *heldQueue) End(_ context.Context, t *store.Task, o store.Outcome) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if o.Hold > 0 && !time.Now().Before(q.until) {
		q.holds = append(q.holds, o.Hold)
	}
	q.until = time.Now().Add(max(o.Hold, time.Until(q.until)))
	if o.State == store.Waiting || o.State == store.Pending {
		q.due[t.ID] = time.Now().Add(o.Due)
	}
	if o.State == store.Waiting && (!o.Deferred || o.Due == 0) {
		q.due[t.ID] = time.Now().Add(max(o.Due, q.Features().RetryDelay))
	}
	i := slices.IndexFunc(q.waiting, func(other *store.Task) bool { return other.ID == t.ID })
	stored := q.waiting[i]
	stored.Attempts, stored.Deferred = o.Attempts, o.Deferred && o.Class != ""
	if o.State == store.Published {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	} else if q.inTurn {
		q.waiting = append(slices.Delete(q.waiting, i, i+1), stored)
	}
	q.ended = append(q.ended, t.ID+" "+o.State.String())
	return nil
}

// runHeld runs some instances on n tasks.
func runHeld(t *testing.T, span time.Duration, n, instances int, c Config, prepare ...func(*heldQueue)) *heldQueue {
	t.Helper()
	q := &heldQueue{queue: numbered(n, "a"), due: map[string]time.Time{}}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), span)
		defer cancel()
		for _, f := range prepare {
			f(q)
		}
		var running sync.WaitGroup
		defer running.Wait()
		c.Tasks, c.Logger, c.Poll = q, slog.New(slog.DiscardHandler), time.Second // hours of polls take real time
		for range instances {
			w, err := New(c)
			if err != nil {
				t.Fatal(err)
			}
			running.Go(func() { w.Run(ctx) })
		}
	})
	return q
}

func TestLengthOfHolds(t *testing.T) {
	t.Parallel()
	const s = time.Second
	doubling := []time.Duration{s, 2 * s, 4 * s, 8 * s, 16 * s, 30 * s, 30 * s}
	for after, want := range map[time.Duration][]time.Duration{0: doubling, -s: doubling, 7 * s: {7 * s, 7 * s}, 90 * time.Minute: {time.Hour, time.Hour}} {
		for _, tasks := range []int{1, 50} {
			q := runHeld(t, after+2*time.Minute, tasks, 1, Config{Concurrency: 4, MaxAttempts: 1, Do: func(context.Context, *store.Task) error { return HoldType(errQuota, after) }})
			if got := q.holds[:min(len(q.holds), len(want))]; !slices.Equal(got, want) || q.count(store.Failed) > 0 {
				t.Errorf("%d tasks that ask for %v: the holds are %v, and %d tasks failed", tasks, after, got, q.count(store.Failed))
			}
		}
	}
}

// A task's first refusal always holds its type, so those cost at most one call per slot. A later one can look like
// that of an oversized task, and hold nothing. Each instance then starts one further task per second.
func TestQuotaFailsNoTask(t *testing.T) {
	t.Parallel()
	const tasks, instances, slots = 200, 2, 4
	for i, perMinute := range []int{2, 2, 5, 5, 50, 50} {
		var mu sync.Mutex
		calls := map[time.Time]int{}
		firstRefusals := map[time.Time]int{} // by minute
		refusals := map[time.Time]int{}      // by second
		wasRefused := map[string]bool{}
		q := runHeld(t, time.Duration(tasks/perMinute+1)*time.Minute, tasks, instances, Config{Concurrency: slots, MaxAttempts: 1, Do: func(_ context.Context, task *store.Task) error {
			minute := time.Now().Truncate(time.Minute)
			mu.Lock()
			calls[minute]++
			refused := calls[minute] > perMinute
			if refused {
				refusals[time.Now().Truncate(time.Second)]++
				if !wasRefused[task.ID] {
					firstRefusals[minute]++
				}
				wasRefused[task.ID] = true
			}
			mu.Unlock()
			if refused {
				time.Sleep(50 * time.Millisecond)
				return HoldType(errQuota, time.Until(minute.Add(time.Minute)))
			}
			time.Sleep(3 * time.Second)
			return nil
		}}, func(q *heldQueue) { q.inTurn = i%2 == 0 })
		for minute, n := range firstRefusals {
			if n > instances*slots {
				t.Errorf("a quota of %d: %d tasks had their first refusal at %v", perMinute, n, minute)
			}
		}
		for second, n := range refusals {
			if n > instances*(slots+1) {
				t.Errorf("a quota of %d: %d calls were refused at %v", perMinute, n, second)
			}
		}
		if q.count(store.Published) != tasks {
			t.Errorf("a quota of %d: %d tasks completed, and %d failed", perMinute, q.count(store.Published), q.count(store.Failed))
		}
	}
}

func TestOversizedTaskStopsHoldingItsType(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Config{"one slot": {}, "four slots": {Concurrency: 4}, "every": {Every: 30 * time.Second}, "rate": {Rate: 1.0 / 30}} {
		c.Do = func(_ context.Context, t *store.Task) error {
			if t.ID == "a-0" {
				return HoldType(errQuota, 20*time.Second)
			}
			time.Sleep(15 * time.Second)
			return nil
		}
		q := runHeld(t, 3*time.Hour, 200, 1, c)
		if len(q.holds) > 2 || q.count(store.Published) != 199 || q.count(store.Failed) != 1 {
			t.Errorf("%s: %d holds, %d tasks completed, and %d failed", name, len(q.holds), q.count(store.Published), q.count(store.Failed))
		}
	}
}

// trickle makes the tasks after the first n due at intervals of seven seconds.
func trickle(n int) func(*heldQueue) {
	return func(q *heldQueue) {
		q.inTurn = true
		for i, t := range q.waiting[n:] {
			t.AvailableAt = time.Now().Add(time.Duration(i) * 7 * time.Second)
			q.due[t.ID] = t.AvailableAt
		}
	}
}

func TestSeveralOversizedTasksStopHoldingTheirType(t *testing.T) {
	t.Parallel()
	for _, oversized := range []int{2, 3, 12} {
		for _, after := range []time.Duration{0, 20 * time.Second} {
			var late atomic.Int32
			q := runHeld(t, 25*time.Minute, 200+oversized, 2, Config{Concurrency: 2, Do: func(_ context.Context, t *store.Task) error {
				if t.AvailableAt.IsZero() {
					return HoldType(errQuota, after)
				}
				if time.Since(t.AvailableAt) > 10*time.Second {
					late.Add(1)
				}
				time.Sleep(time.Second)
				return nil
			}}, trickle(oversized))
			if int(late.Load()) > 10*oversized || q.count(store.Published) != 200 {
				t.Errorf("%d tasks that ask for %v: %d holds, %d tasks completed, %d of them late", oversized, after, len(q.holds), q.count(store.Published), late.Load())
			}
		}
	}
}

func TestAmbiguousRefusalUsesAttemptsOnlyWhileOthersComplete(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusPaymentRequired, http.StatusForbidden} {
		for _, instances := range []int{1, 3} {
			var refused atomic.Int32
			const declined, attempts = 5, 3
			q := runHeld(t, 25*time.Minute, 200+declined, instances, Config{Concurrency: 2, MaxAttempts: attempts, Do: func(_ context.Context, t *store.Task) error {
				time.Sleep(time.Second)
				if !t.AvailableAt.IsZero() {
					return nil
				}
				refused.Add(1)
				return APIOutcome(status, nil, nil)
			}}, trickle(declined))
			if q.count(store.Published) != 200 || q.count(store.Failed) != declined || int(refused.Load()) > 2*declined*(attempts+instances) {
				t.Errorf("%d on %d instances: %d tasks completed, and %d failed after %d calls", status, instances, q.count(store.Published), q.count(store.Failed), refused.Load())
			}

			var began time.Time
			q = runHeld(t, 2*time.Hour, 200, instances, Config{Concurrency: 4, MaxAttempts: 1, Do: func(context.Context, *store.Task) error {
				at := time.Since(began)
				time.Sleep(time.Second)
				if at > 5*time.Second && at < time.Hour {
					return APIOutcome(status, nil, nil)
				}
				return nil
			}}, func(*heldQueue) { began = time.Now() })
			if q.count(store.Published) != 200 {
				t.Errorf("%d for the account on %d instances: %d tasks failed", status, instances, q.count(store.Failed))
			}
		}
	}
}

func TestSnoozeEndsTheSlowStartAfterAHold(t *testing.T) {
	t.Parallel()
	var calls []time.Time
	runHeld(t, 2*time.Minute, 100, 1, Config{Do: func(context.Context, *store.Task) error {
		calls = append(calls, time.Now())
		if len(calls) == 1 {
			return HoldType(errQuota, 0)
		}
		return Snooze(time.Hour)
	}})
	if took := calls[99].Sub(calls[0]); took > 2*time.Second {
		t.Errorf("100 jobs were submitted in %v", took)
	}
}

func TestShortPostponementsKeepTheirAllowance(t *testing.T) {
	t.Parallel()
	for wait, failed := range map[time.Duration]int{10 * time.Minute: 0, 15 * time.Minute: 1} {
		for _, delay := range []time.Duration{0, 2 * time.Second} {
			var ready time.Time
			q := runHeld(t, 16*time.Minute, 200, 1, Config{Do: func(_ context.Context, t *store.Task) error {
				if ready.IsZero() {
					ready = time.Now().Add(wait)
				}
				if t.ID == "a-0" && time.Now().Before(ready) {
					return Postpone(errQuota, delay)
				}
				return nil
			}}, trickle(1))
			if n := q.count(store.Failed); n != failed {
				t.Errorf("postponed by %v for %v: %d tasks failed", delay, wait, n)
			}
		}
	}
}

func TestParseRetryAfter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		date := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }
		for value, want := range map[string]time.Duration{"": 0, "soon": 0, "-5": 0, "NaN": 0, " 2 ": 2 * time.Second, "0.5": time.Second / 2,
			"1e30": time.Hour, date(time.Minute): time.Minute, date(-time.Minute): 0, date(48 * time.Hour): time.Hour} {
			if got := ParseRetryAfter(value); got != want {
				t.Errorf("%q is %v, want %v", value, got, want)
			}
		}
	})
}
