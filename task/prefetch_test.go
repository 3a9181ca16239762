package task

import (
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestPrefetchKeepsSlotsBusy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		types map[string]Type
		slots int
	}{
		"one type":    {map[string]Type{"a": {}}, 10},
		"two types":   {map[string]Type{"a": {}, "b": {}}, 10},
		"type's own":  {map[string]Type{"a": {Concurrency: 3}}, 3},
		"both limits": {map[string]Type{"a": {Concurrency: 3}, "b": {Concurrency: 4}}, 7},
	} {
		q := backlogRun{Config: Config{Concurrency: 10, Prefetch: 20}, types: c.types, handle: takes(20 * time.Millisecond)}.run(t)
		if possible := c.slots * 500; len(q.starts) < possible*97/100 || q.busiest != c.slots || q.most > 30 {
			t.Errorf("%s: %d of %d tasks started, %d at once, with %d claims", name, len(q.starts), possible, q.busiest, q.most)
		}
	}
}

func TestPrefetchTakesOnlyWhatStartsSoon(t *testing.T) {
	t.Parallel()
	for took, most := range map[time.Duration]int{3 * time.Second: 10, time.Second: 10, 500 * time.Millisecond: 20, 100 * time.Millisecond: 60} {
		backlogRun{Config: Config{Concurrency: 10, Prefetch: 1000}, handle: takes(took), during: func(q *backlogQueue, _ *Worker, _ func()) {
			time.Sleep(10 * time.Second)
			if _, _, released := q.counts(); q.most != most || released > 0 {
				t.Errorf("handlers of %v: %d claims, want %d; %d were released", took, q.most, most, released)
			}
		}}.run(t)
	}
}

func TestPrefetchEndsWhenHandlersSlowDown(t *testing.T) {
	t.Parallel()
	backlogRun{Config: Config{Concurrency: 4, Prefetch: 50}, prepare: func(n int, t *store.Task) { t.Deferred = n > 100 }, handle: func(t *store.Task) error {
		if t.Deferred {
			time.Sleep(20 * time.Second)
		}
		return takes(10 * time.Millisecond)(t)
	}, during: func(q *backlogQueue, _ *Worker, _ func()) {
		for range 30 {
			time.Sleep(2 * time.Second)
			if claimed, running, released := q.counts(); claimed > running || released == 0 || released > 100 {
				t.Errorf("%d tasks are claimed, %d are running, and %d were released", claimed, running, released)
			}
		}
	}}.run(t)
}

func TestPrefetchSkipsLimitedTypes(t *testing.T) {
	t.Parallel()
	for name, limited := range map[string]Type{"rate": {SharedRate: 20}, "groups": {GroupConcurrency: 1}} {
		q := backlogRun{Config: Config{Concurrency: 10, Prefetch: 20}, types: map[string]Type{"a": {}, "limited": limited}, handle: takes(20 * time.Millisecond)}.run(t)
		starts := q.startsOf("limited")
		if len(starts) < 100 || len(q.startsOf("a")) < 1000 || q.busiest > 10 {
			t.Errorf("%s: %d and %d tasks started, %d at once", name, len(starts), len(q.startsOf("a")), q.busiest)
		}
		if slices.ContainsFunc(starts, func(s handlerStart) bool { return s.at.After(s.Start) || name == "groups" && s.waited > 0 }) {
			t.Errorf("%s: a task waited for a slot", name)
		}
	}
}

func TestSomeTasksNeverWaitForASlot(t *testing.T) {
	t.Parallel()
	for name, mark := range map[string]func(*store.Task){
		"last attempt":    func(t *store.Task) { t.Attempts = 5 },
		"its own limit":   func(t *store.Task) { t.MaxAttempts = 1 },
		"expired claim":   func(t *store.Task) { t.Again = true },
		"lost connection": func(t *store.Task) { t.LostConnection = true },
	} {
		q := backlogRun{Config: Config{Concurrency: 4, Prefetch: 20}, handle: takes(20 * time.Millisecond), prepare: func(n int, t *store.Task) {
			if t.Deferred = n%400 == 0; t.Deferred {
				mark(t)
			}
		}}.run(t)
		marked := q.startsWhere(func(s handlerStart) bool { return s.Deferred })
		if len(marked) < 3 || q.most < 20 || slices.ContainsFunc(marked, func(s handlerStart) bool { return s.waited > 0 }) {
			t.Errorf("%s: with %d claims, these started as %+v", name, q.most, marked)
		}
	}
}

func TestAttemptThatRunsAloneReleasesWaitingTasks(t *testing.T) {
	t.Parallel()
	q := backlogRun{Config: Config{Concurrency: 200, SharedRate: 100}, handle: takes(20 * time.Millisecond), prepare: func(n int, t *store.Task) {
		t.BadGateway = n == 500
	}}.run(t)
	i := slices.IndexFunc(q.starts, func(s handlerStart) bool { return s.BadGateway })
	if i < 0 || i > 490 || q.starts[i].at.Sub(q.starts[i-1].at) < 20*time.Millisecond || q.starts[i+1].at.Sub(q.starts[i].at) < 20*time.Millisecond {
		t.Errorf("it was start %d, and did not run alone", i)
	}
}

func TestPrefetchIsRefusedWithEvery(t *testing.T) {
	t.Parallel()
	for _, c := range []Config{{Prefetch: 1, Every: time.Second}, {Prefetch: -1}} {
		if _, err := New(backlogRun{Config: c, types: map[string]Type{"a": {}}}.config(&backlogQueue{}, 0)); err == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}

func TestSkippedTypesKeepTheirShareBesidePrefetch(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		other       Type
		concurrency int
		a, starts   int // the fewest of each type
	}{
		"rate":             {Type{SharedRate: 15}, 4, 190, 145},
		"rate, higher":     {Type{SharedRate: 15, Priority: 1}, 4, 150, 145},
		"slow rate":        {Type{SharedRate: 1}, 10, 880, 10},
		"groups":           {Type{GroupConcurrency: 2}, 4, 190, 170},
		"groups, higher":   {Type{GroupConcurrency: 2, Priority: 1}, 4, 0, 350},
		"groups, lower":    {Type{GroupConcurrency: 2, Priority: -1}, 4, 390, 0},
		"only one attempt": {Type{MaxAttempts: 1}, 4, 190, 170},
		"one slot":         {Type{GroupConcurrency: 2}, 1, 35, 35},
	} {
		q := backlogRun{Config: Config{Concurrency: c.concurrency, Prefetch: 2 * c.concurrency}, types: map[string]Type{"a": {}, "other": c.other}, handle: takes(100 * time.Millisecond)}.run(t)
		if a, other := len(q.startsOf("a")), len(q.startsOf("other")); a < c.a || other < c.starts || q.busiest > c.concurrency || q.most > 3*c.concurrency {
			t.Errorf("%s: %d and %d tasks started, %d at once, with %d claims", name, a, other, q.busiest, q.most)
		}
	}
}
