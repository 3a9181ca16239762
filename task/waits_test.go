package task

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// reasonQueue has a backlog of each type, unless it returns a wait or an error for the type "a".
type reasonQueue struct {
	backlogQueue
	wait store.TakeWait
	err  error
}

func (q *reasonQueue) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	i := slices.IndexFunc(p.Types, func(one store.TypeParams) bool { return one.Type == "a" })
	if i < 0 || q.wait.Reason == "" && q.err == nil {
		return q.backlogQueue.Take(ctx, p)
	}
	results := nothing(p)
	results[i].Wait = q.wait
	return results, q.err
}

// waitCase is a worker whose type "a" has a backlog, and a reason not to start more of it.
type waitCase struct {
	config Config
	a      Type
	other  *Type
	stored store.TakeWait
	err    error
	// prepare changes the worker or its queue before it runs.
	prepare func(*Worker, *reasonQueue)
	want    Wait
}

func TestEachReasonForAWait(t *testing.T) {
	slow := func(ctx context.Context, _ *store.Task) error { <-ctx.Done(); return nil }
	fast := func(context.Context, *store.Task) error { return nil }
	holds := func(context.Context, *store.Task) error { return HoldType(errQuota, time.Hour) }
	fromStore := func(wait store.TakeWait) waitCase {
		return waitCase{a: Type{Do: fast}, stored: wait, want: Wait{Reason: wait.Reason, OfType: wait.OfType}}
	}
	ten := Config{Concurrency: 10}
	for name, c := range map[string]waitCase{
		"the worker's slots":               {a: Type{Do: slow}, want: Wait{Reason: store.WaitConcurrency}},
		"the type's slots":                 {config: ten, a: Type{Do: slow, Concurrency: 2}, want: Wait{Reason: store.WaitConcurrency, OfType: true}},
		"every":                            {config: Config{Every: time.Minute}, a: Type{Do: fast}, want: Wait{Reason: store.WaitEvery}},
		"the instance's rate":              {config: Config{Concurrency: 10, Rate: 5}, a: Type{Do: fast}, want: Wait{Reason: store.WaitInstanceRate}},
		"the worker's rate":                {config: Config{Concurrency: 10, SharedRate: 5, Rate: 50}, a: Type{Do: fast}, want: Wait{Reason: store.WaitRate}},
		"the type's rate":                  {config: ten, a: Type{Do: fast, SharedRate: 5}, want: Wait{Reason: store.WaitRate, OfType: true}},
		"a rate with one slot":             {config: Config{SharedRate: 5}, a: Type{Do: fast}, want: Wait{Reason: store.WaitRate}},
		"shared slots":                     {config: Config{Concurrency: 10, SharedConcurrency: 2}, a: Type{Do: slow}, want: Wait{Reason: store.WaitSharedConcurrency}},
		"a higher type":                    {config: ten, a: Type{Do: fast}, other: &Type{Do: fast, Priority: 1}, want: Wait{Reason: store.WaitConcurrency}},
		"a limit that a higher type needs": fromStore(store.TakeWait{Reason: store.WaitPriority, For: 100 * time.Millisecond}),
		"a hold":                           {a: Type{Do: holds}, want: Wait{Reason: store.WaitHeld, OfType: true}},
		"an error":                         {a: Type{Do: fast}, other: &Type{Do: fast}, err: errors.New("denied"), want: Wait{Reason: store.WaitClaimError}},
		"a pause":                          {a: Type{Do: fast}, prepare: func(w *Worker, _ *reasonQueue) { w.setPaused(true) }, want: Wait{Reason: store.WaitPaused}},
		"a reload": {a: Type{Do: fast}, want: Wait{Reason: store.WaitReload}, prepare: func(w *Worker, _ *reasonQueue) {
			old := &Worker{}
			old.scheduler.Store(&scheduler{queue: newStartQueue(1, nil, nil, nil)})
			w.cfg.Replaces = []*Worker{old}
		}},
		"a last attempt": {config: Config{Concurrency: 10, MaxAttempts: 1}, a: Type{Do: slow}, want: Wait{Reason: store.WaitIsolation}, prepare: func(_ *Worker, q *reasonQueue) {
			q.prepare = func(_ int, t *store.Task) { t.Again, t.Attempts = true, 2 }
		}},
		"an outage, beside a rate": {config: Config{SharedRate: 100}, a: Type{Do: fast}, stored: store.TakeWait{Reason: store.WaitOutage, For: time.Second},
			want: Wait{Reason: store.WaitOutage}},
		"the cost": {config: Config{Cost: Cost{Rate: 1, Estimate: 1}}, a: Type{Do: fast}, stored: store.TakeWait{Reason: store.WaitCost, For: time.Second},
			want: Wait{Reason: store.WaitCost}},
		"the rate of groups": fromStore(store.TakeWait{Reason: store.WaitGroupRate, OfType: true, For: time.Hour}),
		"a locked limit":     fromStore(store.TakeWait{Reason: store.WaitContended, For: 100 * time.Millisecond}),
		"a stored hold":      fromStore(store.TakeWait{Reason: store.WaitHeld, OfType: true}),
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, c.check) })
	}
}

// check samples the waits, because a reason that flickers would reach operators only by chance.
func (c waitCase) check(t *testing.T) {
	q := &reasonQueue{wait: c.stored, err: c.err, backlogQueue: backlogQueue{claimed: map[string]time.Time{}, nextAt: map[string]time.Time{}}}
	c.config.Tasks, c.config.Logger, c.config.Grace = q, slog.New(slog.DiscardHandler), time.Second
	c.config.Types = map[string]Type{"a": c.a}
	if c.other != nil {
		c.config.Types["b"] = *c.other
	}
	w, err := New(c.config)
	if err != nil {
		t.Fatal(err)
	}
	if c.prepare != nil {
		c.prepare(w, q)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.Run(ctx) })
	defer running.Wait()
	defer stop()
	c.want.Type = "a"
	time.Sleep(time.Second)
	for range 50 {
		time.Sleep(37 * time.Millisecond)
		if waits := w.Waits(); !slices.Contains(waits, c.want) {
			t.Fatalf("the waits are %+v, want %+v", waits, c.want)
		}
	}
}

// limitedQueue has a backlog of the type "b", and the type "a" has reached a limit.
type limitedQueue struct {
	backlogQueue
	reached store.TakeWait
}

func (q *limitedQueue) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	i := slices.IndexFunc(p.Types, func(one store.TypeParams) bool { return one.Type == "a" })
	if i < 0 {
		return q.backlogQueue.Take(ctx, p)
	}
	p.Types = slices.Delete(slices.Clone(p.Types), i, i+1)
	results, err := q.backlogQueue.Take(ctx, p)
	return slices.Insert(results, i, store.TakeResult{Wait: q.reached}), err
}

func TestSharedLimitRemainsTheReasonOnABusyWorker(t *testing.T) {
	for _, reached := range []store.TakeWait{
		{Reason: store.WaitSharedConcurrency, OfType: true},
		{Reason: store.WaitGroupRate, OfType: true, For: 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := &limitedQueue{reached: reached, backlogQueue: backlogQueue{claimed: map[string]time.Time{}}}
			each := Type{Do: func(context.Context, *store.Task) error { time.Sleep(400 * time.Millisecond); return nil }}
			w, err := New(Config{Tasks: q, Concurrency: 4, Logger: slog.New(slog.DiscardHandler), Types: map[string]Type{"a": each, "b": each}})
			if err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { w.Run(ctx) })
			defer running.Wait()
			defer stop()
			for range 50 {
				time.Sleep(370 * time.Millisecond)
				waits := w.Waits()
				if !slices.Contains(waits, Wait{Type: "a", Reason: reached.Reason, OfType: true}) || !slices.Contains(waits, Wait{Type: "b", Reason: store.WaitConcurrency}) {
					t.Fatalf("the waits are %+v", waits)
				}
			}
		})
	}
}

func TestFaultyTypeStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &reasonQueue{err: errors.New("denied"), backlogQueue: backlogQueue{claimed: map[string]time.Time{}}}
		var mu sync.Mutex
		runs := map[string]int{}
		each := Type{Do: func(_ context.Context, t *store.Task) error {
			mu.Lock()
			defer mu.Unlock()
			runs[t.Type]++
			return nil
		}}
		w, err := New(Config{Tasks: q, Concurrency: 4, Logger: slog.New(slog.DiscardHandler), Types: map[string]Type{"a": each, "b": each, "c": each}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
		defer stop()
		w.Run(ctx)
		if most := 4 * int(2*time.Second/claimLatency); runs["b"]+runs["c"] < most*9/10 || max(runs["b"], runs["c"]) > min(runs["b"], runs["c"])+8 {
			t.Errorf("the other types have run %v tasks, of at most %d", runs, most)
		}
	})
}
