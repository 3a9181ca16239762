package tasks

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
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
	history    sharedMap[string, typeHistory]
	promotes   atomic.Bool // the last claim has promoted tasks, so the next one probably will
	keySweep   keySweep
}

// take is Take in one transaction. It leaves out the types whose groups are all known to wait for their rate.
func (c *claimer) take(ctx context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	r := claimRun{claimer: c, p: p, began: time.Now()}
	if err := c.maintain(ctx, p.Types); err != nil {
		return nil, err
	}
	waits, err := c.groupsWait(ctx, p)
	if err != nil {
		return nil, err
	}
	r.p.Types = slices.DeleteFunc(slices.Clone(p.Types), func(one store.TypeParams) bool { return waits[one.Type] > 0 })
	if len(r.p.Types)+len(p.Outcomes) > 0 {
		if err := r.run(ctx); err != nil {
			c.fair.types.failed()
			return nil, fmt.Errorf("rowstore: claim a task: %w", mapping.ExplainLargeObject(err))
		}
	}
	c.watcher.Claimed(0, len(r.claims()) == min(p.Size, maxBatch))
	results, asked := make([]store.TakeResult, len(p.Types)), r.types
	for i, one := range p.Types {
		if wait := waits[one.Type]; wait > 0 {
			c.contention.end(one.Type)
			results[i].Wait = store.TakeWait{Reason: store.WaitGroupRate, OfType: true, For: wait}
			continue
		}
		results[i] = asked[0].result()
		asked = asked[1:]
	}
	return results, nil
}

// maintain does the periodic work of a table, because workers have no other occasion for it. It usually runs no statement.
func (c *claimer) maintain(ctx context.Context, types []store.TypeParams) error {
	if err := c.o.FindSilentFailures(ctx, recheckInterval, c.o.Type); err != nil {
		return fmt.Errorf("rowstore: evaluate the SQL that selects tasks: %w", err)
	}
	for _, p := range types {
		if err := c.shared.maintain(ctx, p); err != nil {
			return fmt.Errorf("rowstore: claim a task: %w", err)
		}
	}
	c.isolation.recheck(ctx, c.recorder.writeSaved)
	c.keySweep.runIfDue(ctx, c.o)
	return nil
}
