package task

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

func TestBackoff(t *testing.T) {
	t.Parallel()
	failed := errors.New("failed")
	steps := []struct {
		err       error
		low, high time.Duration
	}{
		{failed, 1100 * time.Millisecond, 1500 * time.Millisecond},
		{failed, 2200 * time.Millisecond, 3 * time.Second},
		{Snooze(time.Second), time.Second, time.Second},
		{Postpone(failed, time.Second), time.Second, time.Second},
		{RetryAfter(failed, time.Second), 4400 * time.Millisecond, 6 * time.Second},
		{RetryAfter(failed, 50*time.Second), 50 * time.Second, 50 * time.Second},
		{failed, 11 * time.Second, 15 * time.Second},
		{failed, 11 * time.Second, 15 * time.Second},
		{nil, 0, 0},
	}
	q := &queue{}
	q.add("a")
	var delays []time.Duration
	runFor(t, q, time.Hour, func(context.Context, *store.Task) error { return steps[len(delays)].err }, func(c *Config) {
		c.MaxAttempts, c.Backoff = 10, Backoff{Base: time.Second, Cap: 10 * time.Second}
		c.Ended = func(_ *store.Task, o store.Outcome, _ time.Duration) { delays = append(delays, o.Due) }
	})
	if len(delays) != len(steps) || delays[6] == delays[7] {
		t.Fatalf("want %d delays with jitter, got %v", len(steps), delays)
	}
	for i, step := range steps {
		if delays[i] < step.low || delays[i] > step.high {
			t.Errorf("delay %d is %v, want %v to %v", i, delays[i], step.low, step.high)
		}
	}
}

func TestInvalidBackoff(t *testing.T) {
	t.Parallel()
	for _, b := range []Backoff{{Base: time.Second}, {Cap: time.Second}, {Base: -1, Cap: 1}, {Base: 2, Cap: 1}} {
		if _, err := New(Config{Tasks: &queue{}, Do: func(context.Context, *store.Task) error { return nil }, Backoff: b}); err == nil {
			t.Errorf("%+v is accepted", b)
		}
	}
}
