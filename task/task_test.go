package task

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/emptytasks"
	"github.com/outrider-dev/outrider/logsink"
	"github.com/outrider-dev/outrider/store"
)

// queue has tasks in memory, all of them due at once.
type queue struct {
	emptytasks.Queue
	mu        sync.Mutex
	waiting   []*store.Task
	ended     []string
	completed []string
	cleaned   int
	failing   string // a type
	take      func() error
	renew     func() (time.Time, error)
	end       func() error
}

func (q *queue) add(ids ...string) {
	for _, id := range ids {
		kind, _, _ := strings.Cut(id, "-")
		q.waiting = append(q.waiting, &store.Task{Record: &outrider.Record{Event: outrider.Event{ID: id, Type: kind}}})
	}
}

// nothing is the result of an empty claim.
func nothing(p store.TakeParams) []store.TakeResult { return make([]store.TakeResult, len(p.Types)) }

// Take claims one task, of the first type that has any. It leaves the successes to End.
func (q *queue) Take(_ context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.take != nil {
		if err := q.take(); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(p.Types, func(one store.TypeParams) bool { return one.Type != "" && one.Type == q.failing }) {
		return nil, errors.New("a row that cannot be read")
	}
	results := slices.Repeat([]store.TakeResult{{Wait: store.TakeWait{Reason: store.WaitConcurrency}}}, len(p.Types))
	for index, one := range p.Types {
		if len(p.Outcomes) >= min(one.Size, p.Size) {
			continue
		}
		i := slices.IndexFunc(q.waiting, func(t *store.Task) bool {
			return (one.Type == "" || t.Type == one.Type) && (!t.Again || !p.NoRecovery)
		})
		if i < 0 {
			results[index] = store.TakeResult{}
			continue
		}
		t := *q.waiting[i]
		q.waiting = slices.Delete(q.waiting, i, i+1)
		t.Attempts++
		t.Start, t.Until = time.Now(), time.Now().Add(time.Minute)
		results[index].Tasks = []*store.Task{&t}
		break
	}
	return results, nil
}

func (q *queue) Renew(_ context.Context, t *store.Task) (time.Time, error) {
	if q.renew != nil {
		return q.renew()
	}
	return t.Until, nil
}

func (q *queue) Complete(ctx context.Context, tx outrider.Execer, t *store.Task, result string) error {
	if _, err := tx.ExecContext(ctx, "complete"); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.completed = append(q.completed, t.ID+" "+result)
	return nil
}

func (q *queue) Clean(context.Context, time.Duration) (int, error) {
	q.cleaned++
	return 0, nil
}

func (q *queue) End(_ context.Context, t *store.Task, o store.Outcome) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.end != nil {
		if err := q.end(); err != nil {
			return err
		}
	}
	q.ended = append(q.ended, strings.TrimSpace(fmt.Sprintf("%s %v %d %s", t.ID, o.State, o.Attempts, o.Message)))
	if t.Attempts = o.Attempts; o.State == store.Waiting && o.Due < time.Minute {
		q.waiting = append(q.waiting, t)
	}
	return nil
}

// runFor works on a queue for so long, in a time of its own.
func runFor(t *testing.T, q *queue, span time.Duration, do Handler, change ...func(*Config)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Tasks: q, Do: do, Logger: slog.New(slog.DiscardHandler)}
		for _, f := range change {
			f(&cfg)
		}
		w, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), span)
		defer cancel()
		w.Run(ctx)
	})
}

func (q *queue) want(t *testing.T, ended ...string) {
	t.Helper()
	if !slices.Equal(q.ended, ended) {
		t.Errorf("ended as\n%q, want\n%q", q.ended, ended)
	}
}

// A burst of tasks is no burst of calls: each comes a pause after the end of the one before.
func TestPauseCountsFromTheEnd(t *testing.T) {
	q := &queue{}
	q.add("a", "b", "c", "d", "e")
	var began []time.Duration
	var start time.Time
	runFor(t, q, 14*time.Second, func(context.Context, *store.Task) error {
		if start.IsZero() {
			start = time.Now()
		}
		began = append(began, time.Since(start))
		time.Sleep(3 * time.Second)
		return nil
	}, func(c *Config) { c.Every = 2 * time.Second })
	if want := []time.Duration{0, 5 * time.Second, 10 * time.Second}; !slices.Equal(began, want) {
		t.Errorf("calls began at %v, want %v", began, want)
	}
}

func TestOutcomes(t *testing.T) {
	q := &queue{}
	q.add("done", "again", "no", "away", "panics")
	calls := map[string]int{}
	runFor(t, q, time.Minute, func(_ context.Context, x *store.Task) error {
		calls[x.ID]++
		switch {
		case x.ID == "again":
			return errors.New("busy")
		case x.ID == "no":
			return fmt.Errorf("look: %w", Reject(errors.New("no such site")))
		case x.ID == "away" && calls[x.ID] < 5:
			return Postpone(errors.New("nobody there"), time.Second)
		case x.ID == "panics" && calls[x.ID] == 1:
			panic("oh")
		}
		return nil
	}, func(c *Config) { c.MaxAttempts = 3 })
	q.want(t, "done PUBLISHED 1", "again PENDING 1 busy", "no FAILED 1 look: no such site", "away PENDING 0 nobody there", "panics PENDING 1 panic: oh",
		"again PENDING 2 busy", "away PENDING 0 nobody there", "panics PUBLISHED 2", "again FAILED 3 busy",
		"away PENDING 0 nobody there", "away PENDING 0 nobody there", "away PUBLISHED 1")
}

// One that ends its worker is not given to others for ever: once more than others, and alone.
func TestTaskThatKillsItsWorkers(t *testing.T) {
	q := &queue{}
	q.add("bad")
	q.waiting[0].Attempts, q.waiting[0].Again = 4, true
	runFor(t, q, time.Minute, func(context.Context, *store.Task) error { t.Error("it is done once more"); return nil }, func(c *Config) { c.MaxAttempts = 3 })
	q.want(t, "bad FAILED 3 the worker crashed or its claim expired during the final attempt")
}

// Only deaths are held against a task that was not tried: one that was put off in its last try, or that
// somebody has made pending again, is done.
func TestAttemptsThatWereNoDeaths(t *testing.T) {
	q := &queue{}
	q.add("by-hand", "beside", "fails")
	for i, again := range []bool{false, true, false} {
		q.waiting[i].Attempts, q.waiting[i].Again = 3, again
	}
	runFor(t, q, time.Minute, func(_ context.Context, x *store.Task) error {
		if x.ID == "fails" {
			return errors.New("no")
		}
		return nil
	}, func(c *Config) { c.MaxAttempts = 3 })
	q.want(t, "by-hand PUBLISHED 4", "beside PUBLISHED 4", "fails FAILED 4 no")
}

// What was beside one that ends its worker, each time, is done alone before it is given up.
func TestTasksBesideOneThatKills(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("older", "a", "b", "worse", "c")
	for i, attempts := range []int{0, 3, 3, 4, 0} {
		q.waiting[i].Attempts, q.waiting[i].Again = attempts, attempts > 0
	}
	q.renew = func() (time.Time, error) { return time.Now().Add(time.Minute), nil }
	runFor(t, q, time.Hour, d.does(time.Second), func(c *Config) { c.Concurrency, c.MaxAttempts, c.Timeout, c.Every = 3, 3, time.Hour, time.Minute })
	q.want(t, "older PUBLISHED 1", "a PUBLISHED 4", "b PUBLISHED 4", "worse FAILED 3 the worker crashed or its claim expired during the final attempt", "c PUBLISHED 1")
	if d.most != 1 {
		t.Errorf("%d were done at once", d.most)
	}
}

// A task has an end before others take it, and when the worker is to stop.
func TestTaskThatHangs(t *testing.T) {
	hang := func(ctx context.Context, _ *store.Task) error { <-ctx.Done(); return ctx.Err() }
	for name, test := range map[string]struct {
		span, grace time.Duration
		from, to    time.Duration
	}{
		"until others take it": {span: time.Hour, grace: time.Hour, from: 50 * time.Second, to: time.Minute},
		"until the stop":       {span: 10 * time.Second, grace: 5 * time.Second, from: 15 * time.Second, to: 16 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			q := &queue{}
			q.add("slow")
			var took time.Duration
			runFor(t, q, test.span, func(ctx context.Context, x *store.Task) error {
				start := time.Now()
				err := hang(ctx, x)
				if took == 0 {
					took = time.Since(start)
				}
				return err
			}, func(c *Config) { c.Grace, c.MaxAttempts = test.grace, 1 })
			if took < test.from || took >= test.to {
				t.Errorf("it ended after %v", took)
			}
			if len(q.ended) != 1 {
				t.Errorf("ended as %q", q.ended)
			}
		})
	}
}

// The store is away: nothing is done twice for it, as long as there is time.
func TestStoreIsAway(t *testing.T) {
	q := &queue{}
	q.add("a")
	tries, calls := 0, 0
	away := errors.New("connection refused")
	q.take = func() error {
		if tries++; tries < 10 {
			return away
		}
		return nil
	}
	ends := 0
	q.end = func() error {
		if ends++; ends < 8 {
			return away
		}
		return nil
	}
	runFor(t, q, 2*time.Minute, func(context.Context, *store.Task) error { calls++; return nil })
	if q.want(t, "a PUBLISHED 1"); calls != 1 {
		t.Errorf("%d calls", calls)
	}
	q = &queue{end: func() error { return fmt.Errorf("end: %w", store.ErrFenced) }}
	q.add("b", "c")
	calls = 0
	if runFor(t, q, time.Minute, func(context.Context, *store.Task) error { calls++; return nil }); calls != 2 {
		t.Errorf("%d calls beside somebody who changes each row", calls)
	}
}

func TestSend(t *testing.T) {
	q := &queue{}
	q.add("a")
	var out strings.Builder
	runFor(t, q, time.Minute, func(ctx context.Context, x *store.Task) error { return Send(lines(t, &out), "sites")(ctx, x) })
	if q.want(t, "a PUBLISHED 1"); !strings.Contains(out.String(), `"sites"`) {
		t.Errorf("sent %s", out.String())
	}
}

func TestConfig(t *testing.T) {
	do := func(context.Context, *store.Task) error { return nil }
	for _, c := range []Config{{}, {Tasks: &queue{}}, {Do: do}, {Tasks: &queue{}, Do: do, Every: -1}} {
		if _, err := New(c); err == nil {
			t.Errorf("%+v is taken", c)
		}
	}
}

func lines(t testing.TB, out *strings.Builder) *logsink.Sink {
	t.Helper()
	s, err := logsink.New(logsink.Config{Writer: out})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// syncRun is runFor with a Config as it is.
func syncRun(t *testing.T, cfg Config, span time.Duration, with func(*Worker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cfg.Logger = slog.New(slog.DiscardHandler)
		w, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		with(w)
		ctx, cancel := context.WithTimeout(t.Context(), span)
		defer cancel()
		w.Run(ctx)
	})
}
