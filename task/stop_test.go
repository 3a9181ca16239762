package task

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// slowClaims commits each claim at once, and responds after a delay.
type slowClaims struct {
	*queue
	delay time.Duration
}

func (s slowClaims) Take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	results, err := s.queue.Take(ctx, p)
	if !pause(ctx, s.delay) {
		return nil, ctx.Err()
	}
	return results, err
}

func TestStopLetsAClaimFinish(t *testing.T) {
	for delay, want := range map[time.Duration][]string{2 * time.Second: {"a-1 PENDING 0"}, 9 * time.Second: {"a-1 PENDING 0"}, 20 * time.Second: nil} {
		q := &queue{}
		q.add("a-1", "b-1")
		do := func(context.Context, *store.Task) error {
			t.Error("a handler started after the stop")
			return nil
		}
		runFor(t, q, time.Second, nil, func(c *Config) {
			c.Tasks, c.Grace, c.Concurrency = slowClaims{q, delay}, 10*time.Second, 2
			c.Do, c.Types = nil, map[string]Type{"a": {Do: do, Priority: 1}, "b": {Do: do}}
		})
		if !slices.Equal(q.ended, want) || len(q.waiting) != 1 {
			t.Errorf("a claim of %v: the outcomes are %q with %d unclaimed tasks, want %q with 1", delay, q.ended, len(q.waiting), want)
		}
	}
}

// Each task of the type a fails while the worker asks for the type b, which has none.
func TestSlotThatIsFreedDuringAClaimIsFilledAtOnce(t *testing.T) {
	q := &queue{}
	q.add("a-1", "a-2", "a-3")
	do := func(ctx context.Context, _ *store.Task) error {
		pause(ctx, 5*time.Millisecond)
		return Reject(nil)
	}
	runFor(t, q, time.Second, nil, func(c *Config) {
		c.Tasks, c.Poll, c.Concurrency = slowClaims{q, 10 * time.Millisecond}, time.Hour, 2
		c.Do, c.Types = nil, map[string]Type{"a": {Do: do, Priority: 1, Concurrency: 1}, "b": {Do: do}}
	})
	if len(q.ended) != 3 {
		t.Errorf("before the next poll, the outcomes are %q", q.ended)
	}
}
