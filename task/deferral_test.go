package task

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// numbered returns a queue with n tasks of each type, whose rows are their IDs.
func numbered(n int, types ...string) *queue {
	q := &queue{}
	for i := range n {
		for _, name := range types {
			q.add(fmt.Sprint(name, "-", i))
		}
	}
	for _, t := range q.waiting {
		t.Row = t.ID
	}
	return q
}

func (q *queue) count(state store.State) (n int) {
	for _, line := range q.ended {
		if strings.Fields(line)[1] == state.String() {
			n++
		}
	}
	return n
}

func TestPostponedTaskFailsWhileOthersComplete(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		postponed string
		failed    int
	}{"one task": {"bad-0", 1}, "outage": {"", 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := numbered(100, "good")
			q.waiting = append(q.waiting, numbered(1, "bad").waiting...)
			do := func(_ context.Context, t *store.Task) error {
				time.Sleep(time.Second)
				if strings.HasPrefix(t.ID, test.postponed) {
					return Postpone(errors.New("unavailable"), 0)
				}
				return nil
			}
			runFor(t, q, 10*time.Minute, nil, func(c *Config) { c.Types = map[string]Type{"good": {Do: do}, "bad": {Do: do}} })
			if n := q.count(store.Failed); n != test.failed {
				t.Errorf("%d tasks failed, want %d", n, test.failed)
			}
		})
	}
}

func TestThrottledTypeWaits(t *testing.T) {
	t.Parallel()
	for name, rate := range map[string]float64{"claimed when due": 0, "claimed before their turn": 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := numbered(20, "limited", "good")
			var calls []time.Time
			limited := func(context.Context, *store.Task) error {
				calls = append(calls, time.Now())
				return ErrorOf(sink.Result{Status: sink.Retry, Class: sink.ClassThrottled, RetryAfter: time.Minute})
			}
			runFor(t, q, 90*time.Second, nil, func(c *Config) {
				c.Types = map[string]Type{"limited": {Do: limited}, "good": {Do: func(context.Context, *store.Task) error { return nil }}}
				if c.Rate = rate; rate > 0 {
					c.Concurrency = 8
				}
			})
			early := slices.IndexFunc(calls, func(at time.Time) bool { return at.Sub(calls[0]) >= time.Minute })
			if len(calls) != 4 || early != 3 || q.count(store.Published) != 20 {
				t.Errorf("%d calls, %d of them in the first minute; %d tasks completed", len(calls), early, q.count(store.Published))
			}
		})
	}
}
