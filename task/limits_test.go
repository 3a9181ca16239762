package task

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// limiterQueue has some tasks, and reports a limit once they are claimed.
type limiterQueue struct {
	backlogQueue
	tasks  int
	wait   store.TakeWait
	adjust func(ctx context.Context, by time.Duration) error

	params   []store.TypeParams
	adjusted time.Duration
}

func newLimiterQueue(tasks int) *limiterQueue {
	return &limiterQueue{tasks: tasks, backlogQueue: backlogQueue{claimed: map[string]time.Time{}}}
}

func (q *limiterQueue) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	q.mu.Lock()
	q.params = append(q.params, p.Types...)
	p.Size = min(p.Size, q.tasks-q.made)
	p.Types = slices.Clone(p.Types)
	for i := range p.Types {
		p.Types[i].Concurrency = nil
	}
	p.Singly = func(string) bool { return false }
	q.mu.Unlock()
	results, err := q.backlogQueue.Take(ctx, p)
	for i := range results {
		if len(results[i].Tasks) == 0 {
			results[i].Wait = q.wait
		}
	}
	return results, err
}

func (q *limiterQueue) AdjustCost(ctx context.Context, _ string, by time.Duration) error {
	if q.adjust != nil {
		if err := q.adjust(ctx, by); err != nil {
			return err
		}
	}
	q.adjusted += by
	return nil
}

// run runs a worker for a minute, and calls during before it stops.
func (q *limiterQueue) run(t *testing.T, c Config, during func(*Worker)) (log string) {
	t.Helper()
	var logged strings.Builder
	c.Poll = time.Second
	c.Tasks, c.Logger = q, slog.New(slog.NewTextHandler(&logged, nil))
	synctest.Test(t, func(t *testing.T) {
		w, err := New(c)
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.Run(ctx) })
		if time.Sleep(time.Minute); during != nil {
			during(w)
		}
		stop()
		running.Wait()
	})
	return logged.String()
}

func reports(result error, costs ...float64) Handler {
	return func(ctx context.Context, _ *store.Task) error {
		for _, cost := range costs {
			if err := ReportCost(ctx, cost); err != nil {
				return err
			}
		}
		return result
	}
}

func TestReportCorrectsTheEstimate(t *testing.T) {
	failure := errors.New("failed")
	for name, c := range map[string]struct {
		Type
		adjusted time.Duration
		reported float64
		logged   string
	}{
		"none":                   {Type: Type{Do: reports(nil)}},
		"higher":                 {Type{Do: reports(nil, 25)}, 15 * time.Second, 25, ""},
		"several":                {Type{Do: reports(nil, 1, 2.5)}, -6500 * time.Millisecond, 3.5, ""},
		"zero":                   {Type{Do: reports(nil, 0)}, -10 * time.Second, 0, ""},
		"failure":                {Type: Type{Do: reports(failure)}},
		"rejection with one":     {Type{Do: reports(Reject(failure), 12)}, 2 * time.Second, 12, ""},
		"deferral":               {Type{Do: reports(Throttle(failure, time.Second))}, -10 * time.Second, 0, ""},
		"snooze":                 {Type{Do: reports(Snooze(time.Second))}, -10 * time.Second, 0, ""},
		"deferral with one":      {Type{Do: reports(HoldType(failure, time.Second), 11)}, time.Second, 11, ""},
		"invalid":                {Type{Do: reports(nil, -1, math.Inf(1), math.NaN())}, 0, 0, "NaN"},
		"invalid beside a valid": {Type{Do: reports(nil, 4, 2e15)}, -6 * time.Second, 4, "2e+15"},
		"own estimate":           {Type{Do: reports(nil, 4), CostEstimate: new(3.0)}, time.Second, 4, ""},
		"exempt":                 {Type{Do: reports(nil, 4), CostEstimate: new(0.0)}, 0, 4, ""},
	} {
		t.Run(name, func(t *testing.T) {
			q, reported := newLimiterQueue(1), -1.0
			log := q.run(t, Config{Types: map[string]Type{"a": c.Type}, Cost: Cost{Rate: 1, Estimate: 10},
				Ended: func(_ *store.Task, o store.Outcome, _ time.Duration) { reported = o.Cost }}, nil)
			if q.adjusted != c.adjusted || reported != c.reported {
				t.Errorf("adjusted by %v and reported %v, want %v and %v", q.adjusted, reported, c.adjusted, c.reported)
			}
			if strings.Contains(log, "reported cost ignored") != (c.logged != "") || !strings.Contains(log, c.logged) {
				t.Errorf("the log has %q", log)
			}
		})
	}
	if ReportCost(t.Context(), 1) == nil {
		t.Error("ReportCost accepts a context without a task")
	}
}

func TestOutcomesDoNotWaitForAnAdjustment(t *testing.T) {
	q := newLimiterQueue(20)
	q.adjust = func(ctx context.Context, _ time.Duration) error {
		if claimed, _, _ := q.counts(); claimed > 0 { // a frozen worker has locked the row
			<-ctx.Done()
		}
		return ctx.Err()
	}
	log := q.run(t, Config{Do: reports(nil, 3), Cost: Cost{Rate: 1, Estimate: 1}}, nil)
	if q.adjusted != 40*time.Second || strings.Count(log, "cannot apply the reported costs") != 1 {
		t.Errorf("adjusted by %v, with the log %q", q.adjusted, log)
	}
}

func TestStopAppliesTheLastReports(t *testing.T) {
	q := newLimiterQueue(1)
	q.run(t, Config{Cost: Cost{Rate: 1, Estimate: 1}, Do: func(ctx context.Context, _ *store.Task) error {
		<-ctx.Done()
		return errors.Join(ReportCost(ctx, 8), ctx.Err())
	}}, nil)
	if q.adjusted != 7*time.Second {
		t.Errorf("adjusted by %v", q.adjusted)
	}
}

func TestWaitsNameTheStoresLimit(t *testing.T) {
	for _, c := range []struct {
		reached store.TakeWait
		want    Wait
		claims  int // the most in a minute
	}{
		{store.TakeWait{Reason: store.WaitSharedConcurrency}, Wait{Type: "a", Reason: store.WaitSharedConcurrency}, 61},
		{store.TakeWait{Reason: store.WaitSharedConcurrency, OfType: true}, Wait{Type: "a", Reason: store.WaitSharedConcurrency, OfType: true}, 61},
		{store.TakeWait{Reason: store.WaitCost, For: 500 * time.Millisecond}, Wait{Type: "a", Reason: store.WaitCost}, 121},
		{store.TakeWait{Reason: store.WaitGroupRate, OfType: true, For: time.Hour}, Wait{Type: "a", Reason: store.WaitGroupRate, OfType: true}, 61},
	} {
		q := newLimiterQueue(0)
		q.wait = c.reached
		types := map[string]Type{"a": {Do: reports(nil), SharedConcurrency: 1, GroupRate: 1}}
		q.run(t, Config{Types: types, SharedConcurrency: 2, Cost: Cost{Rate: 1, Estimate: 1}}, func(w *Worker) {
			if waits := w.Waits(); !slices.Equal(waits, []Wait{c.want}) {
				t.Errorf("%+v: the waits are %+v", c.reached, waits)
			}
		})
		if q.claims < 50 || q.claims > c.claims {
			t.Errorf("%+v: %d claims in a minute", c.reached, q.claims)
		}
	}
}

func TestPrefetchSkipsTypesWithASharedLimit(t *testing.T) {
	do := func(context.Context, *store.Task) error { time.Sleep(20 * time.Millisecond); return nil }
	cost := Cost{Rate: 1e6, Estimate: 1}
	for name, c := range map[string]struct {
		Config
		Type
		prefetches bool
	}{
		"worker's slots": {Config: Config{SharedConcurrency: 9}},
		"type's slots":   {Type: Type{SharedConcurrency: 9}},
		"group's rate":   {Type: Type{GroupRate: 1e6}},
		"cost":           {Config: Config{Cost: cost}},
		"exempt":         {Config{Cost: cost}, Type{CostEstimate: new(0.0)}, true},
	} {
		q := newLimiterQueue(100)
		c.Type.Do = do
		c.Types, c.Config.Concurrency, c.Prefetch = map[string]Type{"a": c.Type}, 2, 4
		if q.run(t, c.Config, nil); q.most > 2 != c.prefetches {
			t.Errorf("%s: the worker has held %d claims", name, q.most)
		}
	}
}

func TestLowerTypeYieldsTheLimitsThatItShares(t *testing.T) {
	q := newLimiterQueue(0)
	types := map[string]Type{"high": {Do: reports(nil), Priority: 1, SharedConcurrency: 1}, "low": {Do: reports(nil)}, "exempt": {Do: reports(nil), CostEstimate: new(0.0)}}
	q.run(t, Config{Types: types, Cost: Cost{Rate: 1, Estimate: 1}}, nil)
	for _, p := range q.params {
		yields := len(p.YieldTo) == 1 && p.YieldTo[0].Cost.Every == 0 && len(p.YieldTo[0].Concurrency) == 1
		if yields != (p.Type == "low") {
			t.Fatalf("%s yields to %+v", p.Type, p.YieldTo)
		}
	}
}

func TestNewRefusesLimitsThatWouldNotHold(t *testing.T) {
	cost := Cost{Rate: 1, Estimate: 1}
	for _, c := range []struct {
		Config
		Type
		want string
	}{
		{Config{Tasks: &queue{}}, Type{GroupRate: 1}, "GroupRate requires the table outbox_tasks"},
		{Config{Cost: Cost{Rate: 1}}, Type{}, "positive Rate and Estimate"},
		{Config{Cost: Cost{Rate: math.NaN(), Estimate: 1}}, Type{}, "positive Rate and Estimate"},
		{Config{Cost: Cost{Rate: 1, Estimate: 3601}}, Type{}, "in an hour"},
		{Config{Cost: cost}, Type{CostEstimate: new(math.Inf(1))}, "in an hour"},
		{Config{Cost: cost}, Type{CostEstimate: new(-1.0)}, "must not be negative"},
		{Config{}, Type{CostEstimate: new(1.0)}, "requires Config.Cost"},
		{Config{}, Type{GroupRate: math.NaN()}, "must not be negative"},
		{Config{SharedConcurrency: -1}, Type{}, "must not be negative"},
	} {
		if c.Tasks == nil {
			c.Tasks = newLimiterQueue(0)
		}
		c.Type.Do = reports(nil)
		c.Types = map[string]Type{"a": c.Type}
		if _, err := New(c.Config); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestLongDebtIsLoggedOnce(t *testing.T) {
	q := newLimiterQueue(0)
	q.wait = store.TakeWait{Reason: store.WaitCost, Debt: time.Hour, For: time.Second}
	log := q.run(t, Config{Do: reports(nil), Cost: Cost{Rate: 1, Estimate: 1}}, func(w *Worker) {
		if waits := w.Waits(); len(waits) != 1 || time.Until(waits[0].Until) < 59*time.Minute {
			t.Errorf("the waits are %+v", waits)
		}
	})
	if strings.Count(log, "reported costs delay") != 1 {
		t.Errorf("the log has %q", log)
	}
}

func TestRefundEndsTheWaitForTheCost(t *testing.T) {
	q := newLimiterQueue(1)
	q.wait = store.TakeWait{Reason: store.WaitCost, For: time.Hour}
	q.run(t, Config{Concurrency: 2, Cost: Cost{Rate: 1, Estimate: 1}, Do: func(ctx context.Context, _ *store.Task) error {
		time.Sleep(time.Second)
		return ReportCost(ctx, 0)
	}}, nil)
	if q.claims != 3 {
		t.Errorf("%d claims, want one for the task, one that waits, and one after the refund", q.claims)
	}
}
