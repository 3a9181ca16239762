package tasks

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
	"github.com/outrider-dev/outrider/store"
)

// claimer claims tasks. It holds what the claims of a table have in common, and each claim is a claimRun.
type claimer struct {
	o          *state.Outbox
	finder     *finder
	fair       *fairFinder
	recovery   recovery
	recorder   *recorder
	attempts   attemptLog
	shared     *sharedLimits
	isolation  *isolation
	owners     ownership
	contents   contentGuard
	reuse      *history.Reuse
	watcher    *watch.Watcher
	readsHolds bool
	contention contention
	keySweep   keySweep
}

// take is Take in one transaction.
func (c *claimer) take(ctx context.Context, p store.TakeParams) ([]*store.Task, store.TakeWait, error) {
	p.Size = max(p.Size, 1)
	r := claimRun{claimer: c, p: p, began: time.Now()}
	if err := c.maintain(ctx, p); err != nil {
		return nil, store.TakeWait{}, err
	}
	if wait, err := c.knownWait(ctx, p); wait != (store.TakeWait{}) || err != nil {
		c.watcher.Claimed(0, false)
		c.contention.end(p.Type)
		return nil, wait, err
	}
	if err := r.run(ctx); err != nil {
		return nil, store.TakeWait{}, fmt.Errorf("rowstore: claim a task: %w", mapping.ExplainLargeObject(err))
	}
	c.watcher.Claimed(0, len(r.claims) == min(p.Size, maxBatch))
	if r.contended {
		return nil, store.TakeWait{For: c.contention.delay(p.Type)}, nil
	}
	if c.contention.end(p.Type); len(r.claims) > 0 {
		return r.tasks(), store.TakeWait{}, nil
	}
	if r.wait == 0 && len(p.Successes) > 0 && c.o.Where.Selected() != `` {
		r.wait = time.Millisecond // the search has not seen the successes, on which the mapping's condition can depend
	}
	return nil, store.TakeWait{For: r.wait, Reached: r.limits.reached}, nil
}

// knownWait returns the result of a claim that a limit would leave empty, or else the zero value. It takes no lock.
func (c *claimer) knownWait(ctx context.Context, p store.TakeParams) (wait store.TakeWait, err error) {
	if wait.Reached = c.shared.fullSlots(ctx, p); wait.Reached.Limit != "" {
		return wait, nil
	}
	if wait.For, err = c.groupsWait(ctx, p); wait.For > 0 {
		wait.Reached.Limit = store.LimitGroupEvery
	}
	return wait, err
}

// maintain does the periodic work of a table, because workers have no other occasion for it. It usually runs no statement.
func (c *claimer) maintain(ctx context.Context, claims ...store.TakeParams) error {
	if err := c.o.FindSilentFailures(ctx, recheckInterval, c.o.Type); err != nil {
		return fmt.Errorf("rowstore: evaluate the SQL that selects tasks: %w", err)
	}
	for _, p := range claims {
		if err := c.shared.maintain(ctx, p); err != nil {
			return fmt.Errorf("rowstore: claim a task: %w", err)
		}
	}
	c.isolation.recheck(ctx, c.recorder.writeSaved)
	c.keySweep.runIfDue(ctx, c.o)
	return nil
}
