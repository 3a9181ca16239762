package task

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Mail needs 4/s times 0.15 s, which is 0.6 slots. The other 3.4 allow 170 calls in ten seconds.
func TestWaitingTasksLeaveTheSharedSlotsToOtherTypes(t *testing.T) {
	t.Parallel()
	for _, priority := range []int{0, 1} {
		types := map[string]Type{"mail": {SharedRate: 4, Priority: priority}, "call": {}}
		q := backlogRun{Config: Config{Concurrency: 10, SharedConcurrency: 4}, types: types, instances: 3, handle: func(t *store.Task) error {
			return takes(map[string]time.Duration{"mail": 50 * time.Millisecond, "call": 200 * time.Millisecond}[t.Type])(t)
		}}.run(t)
		if mail, call := len(q.startsOf("mail")), len(q.startsOf("call")); mail < 32 || call < 170*85/100 || q.busiest > 4 {
			t.Errorf("priority %d: %d mails and %d calls, %d at once", priority, mail, call, q.busiest)
		}
	}
}

func TestRequestToStopPreventsAStart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Config{"rate": {SharedRate: 1}, "instance rate": {Rate: 1}, "slot": {Prefetch: 1}} {
		// The request for the fifth task follows its claim at once.
		q := backlogRun{Config: c, handle: takes(400 * time.Millisecond), prepare: func(n int, t *store.Task) { t.Deferred = n == 5 }, stops: true}.run(t)
		if len(q.starts) < 8 || slices.ContainsFunc(q.starts, func(s handlerStart) bool { return s.Deferred }) {
			t.Errorf("%s: the task is among %d that have started", name, len(q.starts))
		}
		if q.stopChecks > 4*len(q.starts) {
			t.Errorf("%s: %d queries for %d tasks", name, q.stopChecks, len(q.starts))
		}
	}
}

func TestShortTasksAreNotCheckedForRequestsToStop(t *testing.T) {
	t.Parallel()
	if q := (backlogRun{Config: Config{Concurrency: 10}, handle: takes(900 * time.Millisecond)}).run(t); q.stopChecks > 0 {
		t.Errorf("%d queries", q.stopChecks)
	}
}

// lockingQueue keeps every outcome waiting until the time unlock. It reports a lock if blocks is set.
type lockingQueue struct {
	*queue
	blocks bool
	unlock time.Time
}

func (q *lockingQueue) End(ctx context.Context, t *store.Task, o store.Outcome) error {
	for time.Now().Before(q.unlock) && pause(ctx, 50*time.Millisecond) {
		if q.blocks {
			t.Blocked()
		}
	}
	return errors.Join(ctx.Err(), q.queue.End(ctx, t, o))
}

func TestOnlyABoundedNumberOfBlockedOutcomesGiveUpTheirSlots(t *testing.T) {
	t.Parallel()
	for blocks, want := range map[bool]int{true: maxBlocked + 5, false: 5} {
		q, during, calls := &lockingQueue{queue: &queue{}, blocks: blocks}, 0, 0
		q.add(slices.Repeat([]string{"a"}, 200)...)
		runFor(t, q.queue, time.Minute, func(context.Context, *store.Task) error {
			q.mu.Lock()
			defer q.mu.Unlock()
			if calls++; time.Now().Before(q.unlock) {
				during++
			}
			return nil
		}, func(c *Config) { c.Tasks, c.Concurrency, q.unlock = q, 5, time.Now().Add(20*time.Second) })
		if during != want || calls != 200 || len(q.ended) != 200 {
			t.Errorf("%d tasks ran while no outcome was recorded, want %d; %d ran in all, with %d outcomes", during, want, calls, len(q.ended))
		}
	}
}
