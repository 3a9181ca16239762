package task

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// diary is when tasks began, from the first one on.
type diary struct {
	mu    sync.Mutex
	first time.Time
	lines []string
	busy  int
	most  int
}

// does is a handler that takes so long.
func (d *diary) does(span time.Duration) Handler {
	return func(_ context.Context, t *store.Task) error {
		d.mu.Lock()
		if d.first.IsZero() {
			d.first = time.Now()
		}
		d.lines = append(d.lines, fmt.Sprintf("%s %v", t.ID, time.Since(d.first).Round(time.Millisecond)))
		d.busy++
		d.most = max(d.most, d.busy)
		d.mu.Unlock()
		time.Sleep(span)
		d.mu.Lock()
		d.busy--
		d.mu.Unlock()
		return nil
	}
}

func (d *diary) want(t *testing.T, lines ...string) {
	t.Helper()
	if !slices.Equal(d.lines, lines) {
		t.Errorf("began as\n%q, want\n%q", d.lines, lines)
	}
}

// Types go by their priority, and in turn; each has a bound of its own beside the worker's.
func TestTypes(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("mail-1", "mail-2", "mail-3", "site-1", "site-2", "pay-1", "pay-2", "odd-1")
	runFor(t, q, time.Minute, nil, func(c *Config) {
		c.Do, c.Concurrency = nil, 1
		c.Types = map[string]Type{"mail": {Do: d.does(time.Second)}, "site": {Do: d.does(time.Second)}, "pay": {Do: d.does(time.Second), Priority: 1}}
	})
	if len(d.lines) != 7 || !strings.HasPrefix(d.lines[0], "pay-1 0s") || !strings.HasPrefix(d.lines[1], "pay-2 1s") {
		t.Fatalf("began as %q", d.lines)
	}
	kind := func(i int) string { return d.lines[i][:4] }
	if kind(2) == kind(3) || kind(3) == kind(4) || kind(4) == kind(5) {
		t.Errorf("types do not take turns: %q", d.lines)
	}
	if len(q.waiting) != 1 {
		t.Errorf("%d tasks are left, and one is of a type that nobody does", len(q.waiting))
	}

	q, d = &queue{}, &diary{}
	q.add("site-1", "site-2", "site-3", "mail-1", "mail-2")
	runFor(t, q, time.Minute, nil, func(c *Config) {
		c.Do, c.Concurrency = nil, 3
		c.Types = map[string]Type{"mail": {Do: d.does(time.Second)}, "site": {Do: d.does(time.Second), Concurrency: 1, Priority: 1}}
	})
	slices.Sort(d.lines)
	d.want(t, "mail-1 0s", "mail-2 0s", "site-1 0s", "site-2 1s", "site-3 2s")
}

func TestWrapHandler(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("mail-1", "site-1")
	var wrapped []string
	runFor(t, q, time.Minute, nil, func(c *Config) {
		c.Do, c.Concurrency = nil, 1
		c.Types = map[string]Type{"mail": {Do: d.does(time.Second), Priority: 1}, "site": {Do: d.does(time.Second)}}
		c.WrapHandler = func(next Handler) Handler {
			return func(ctx context.Context, t *store.Task) error {
				wrapped = append(wrapped, t.ID)
				return next(ctx, t)
			}
		}
	})
	d.want(t, "mail-1 0s", "site-1 1s")
	if !slices.Equal(wrapped, []string{"mail-1", "site-1"}) {
		t.Errorf("the wrapper has seen %q", wrapped)
	}
}

// One rate for the worker, whatever the number at once.
func TestRate(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("a", "b", "c", "d", "e")
	runFor(t, q, time.Minute, d.does(5*time.Second), func(c *Config) { c.Concurrency, c.Rate = 10, 0.5 })
	if d.want(t, "a 0s", "b 2s", "c 4s", "d 6s", "e 8s"); d.most != 3 {
		t.Errorf("%d at once", d.most)
	}
}

// What waits for its turn when the worker is to stop goes back as it was.
func TestStopBeforeTheTurn(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("a", "b")
	runFor(t, q, 500*time.Millisecond, d.does(0), func(c *Config) { c.Concurrency, c.Rate = 2, 1 })
	q.want(t, "a PUBLISHED 1", "b PENDING 0")
}

// A task that takes longer than a lease is renewed, and ends when that is lost.
func TestRenewal(t *testing.T) {
	for name, test := range map[string]struct {
		lost int // at which renewal
		want string
		took time.Duration
	}{
		"kept": {100, "long PUBLISHED 1", 5 * time.Minute},
		"lost": {3, "", 65 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			q := &queue{}
			q.add("long")
			renewals, lost := 0, false
			q.renew = func() (time.Time, error) {
				renewals++
				if lost = renewals >= test.lost; lost {
					return time.Time{}, fmt.Errorf("renew: %w", store.ErrFenced)
				}
				return time.Now().Add(time.Minute), nil
			}
			q.end = func() error {
				if lost {
					return store.ErrFenced
				}
				return nil
			}
			var took time.Duration
			runFor(t, q, time.Hour, func(ctx context.Context, _ *store.Task) error {
				began := time.Now()
				defer func() { took = time.Since(began).Round(time.Second) }()
				if !pause(ctx, 5*time.Minute) {
					return context.Cause(ctx)
				}
				return nil
			}, func(c *Config) { c.Timeout = 10 * time.Minute })
			if took > test.took || took < test.took-15*time.Second {
				t.Errorf("it took %v, want %v", took, test.took)
			}
			if got := strings.Join(q.ended, "; "); got != test.want {
				t.Errorf("ended as %q, want %q", got, test.want)
			}
		})
	}
}

func TestTimeout(t *testing.T) {
	q := &queue{}
	q.add("slow", "quick")
	runFor(t, q, time.Hour, func(ctx context.Context, x *store.Task) error {
		if x.ID == "slow" {
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	}, func(c *Config) { c.Timeout, c.MaxAttempts = 10*time.Second, 2 })
	q.want(t, "slow PENDING 1 the task timed out (Timeout: 10s)", "quick PUBLISHED 1",
		"slow FAILED 2 the task timed out (Timeout: 10s)")
}

// executor is a transaction that writes nothing.
type executor struct{ err error }

func (e executor) ExecContext(context.Context, string, ...any) (sql.Result, error) { return nil, e.err }

// What a handler says of its task, and the ways in which Complete ends.
func TestComplete(t *testing.T) {
	q := &queue{}
	q.add("done", "open", "fenced", "said", "later")
	gone := map[string]bool{}
	var last string
	q.end = func() error {
		if gone[last] {
			return fmt.Errorf("end: %w", store.ErrCompleted)
		}
		return nil
	}
	var told []string
	runFor(t, q, 10*time.Second, func(ctx context.Context, x *store.Task) error {
		last = x.ID
		switch x.ID {
		case "done":
			gone[x.ID] = true
			return errors.Join(Result(ctx, "2 rows"), Complete(ctx, executor{}))
		case "open": // and its transaction is not committed
			return Complete(ctx, executor{})
		case "fenced":
			return Complete(ctx, executor{store.ErrFenced})
		case "later":
			return Snooze(time.Hour)
		}
		return Result(ctx, "nothing to do")
	}, func(c *Config) {
		c.MaxAttempts, c.Concurrency = 1, 1
		c.Ended = func(x *store.Task, o store.Outcome, _ time.Duration) {
			told = append(told, fmt.Sprintf("%s %v %s", x.ID, o.State, o.Message))
		}
	})
	want := []string{
		"done PUBLISHED 2 rows", "open FAILED the transaction passed to Complete was not committed", "fenced FAILED " + store.ErrFenced.Error(),
		"said PUBLISHED nothing to do", "later PENDING deferred for 1h0m0s",
	}
	if !slices.Equal(told, want) {
		t.Errorf("told\n%q, want\n%q", told, want)
	}
	if !slices.Equal(q.completed, []string{"done 2 rows", "open "}) {
		t.Errorf("completed %q", q.completed)
	}
	if err := errors.Join(Complete(context.Background(), executor{}), Result(context.Background(), "x")); err == nil {
		t.Error("outside of a handler they do something")
	}
}

// Wake has a worker look, and leaves its pauses as they are.
func TestWake(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("a", "b")
	var w *Worker
	looks := 0
	q.take = func() error {
		if looks++; looks < 100 {
			w.Wake()
		}
		return nil
	}
	syncRun(t, Config{Tasks: q, Do: d.does(0), Every: 10 * time.Second, Poll: time.Hour, Keep: time.Hour}, 3*time.Hour, func(x *Worker) { w = x })
	if d.want(t, "a 0s", "b 10s"); q.cleaned < 100 {
		t.Errorf("cleaned %d times in three hours", q.cleaned)
	}
}

// One that ends late, and one whose goroutine ends: neither is forgotten, and no place is lost.
func TestHandlersThatMisbehave(t *testing.T) {
	q := &queue{}
	q.add("late", "gone", "good")
	q.renew = func() (time.Time, error) { return time.Now().Add(time.Minute), nil }
	runFor(t, q, time.Hour, func(_ context.Context, x *store.Task) error {
		switch x.ID {
		case "late":
			time.Sleep(10 * time.Minute)
		case "gone":
			runtime.Goexit()
		}
		return nil
	}, func(c *Config) { c.MaxAttempts = 1 })
	q.want(t, "late PUBLISHED 1", "gone FAILED 1 the handler exited without returning (runtime.Goexit)", "good PUBLISHED 1")
}

// An error for one type leaves the others alone.
func TestTypeThatCannotBeTaken(t *testing.T) {
	q, d := &queue{}, &diary{}
	q.add("good-1", "good-2")
	q.failing = "bad"
	runFor(t, q, time.Minute, nil, func(c *Config) {
		c.Do = nil
		c.Types = map[string]Type{"bad": {Do: d.does(0), Priority: 1}, "good": {Do: d.does(0)}}
	})
	d.want(t, "good-1 0s", "good-2 0s")
}

// A context that never ends is one, too. The worker is left behind: there is no way to stop it.
func TestContextWithoutEnd(t *testing.T) {
	q := &queue{}
	q.add("a")
	done, returned := make(chan struct{}), make(chan struct{})
	w, err := New(Config{Tasks: q, Poll: time.Hour, Do: func(context.Context, *store.Task) error { close(done); return nil }})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		w.Run(context.Background())
		close(returned)
	}()
	select {
	case <-done:
	case <-returned:
		t.Error("it has returned")
	}
}

func TestHandlerKnowsItsLastAttempt(t *testing.T) {
	q, last := &queue{}, ""
	q.add("a")
	runFor(t, q, time.Hour, func(_ context.Context, x *store.Task) error {
		last += fmt.Sprint(x.Attempts, "/", x.MaxAttempts, " ", x.LastAttempt(), ";")
		return errors.New("failed")
	}, func(c *Config) { c.MaxAttempts = 2 })
	if last != "1/2 false;2/2 true;" || (&store.Task{Record: &outrider.Record{}}).LastAttempt() {
		t.Errorf("the handler saw %s", last)
	}
}
