package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

const (
	reasonBehindFailed  = "a FAILED event blocks its key; redrive or discard that event first"
	reasonBehindWaiting = "a waiting event blocks its key; replay it after that event has been delivered"
)

// blockedKeys has the event that blocks each ordering key, by orderingKeyHash.
//
// In a store.RowStore, a replay makes a row pending again, so the row would wait behind that event for as
// long as it takes an operator to resolve it. A replay therefore leaves such rows unchanged. A stream
// sends a replayed event regardless of its key, and has no blockedKeys.
type blockedKeys map[int64]store.Entry

func (o *Operations) readBlockedKeys(ctx context.Context, verb Verb) (blockedKeys, error) {
	rowStore := o.cfg.optional.rowStore
	if verb != VerbReplay || o.cfg.Tasks || rowStore == nil {
		return nil, nil
	}
	blockers, err := rowStore.Blockers(ctx)
	if err != nil {
		return nil, wrap("read the blocked keys", err)
	}
	keys := blockedKeys{}
	for _, e := range blockers {
		keys[orderingKeyHash(e)] = e
	}
	delete(keys, 0)
	return keys, nil
}

// ineligibility returns why a preview leaves out an event, or "".
func (k blockedKeys) ineligibility(e store.Entry) string {
	switch blocker, blocked := k[orderingKeyHash(e)]; {
	case !blocked:
		return ""
	case blocker.State == store.Failed:
		return reasonBehindFailed
	}
	return reasonBehindWaiting
}

// skipBlocked skips the items whose keys a FAILED event has blocked since the preview, and returns the others.
// An event that is only being retried delays an item, as any live traffic can.
func (r *operationRun) skipBlocked(ctx context.Context, q *releaseQueue, batch []opsdb.Item) ([]opsdb.Item, error) {
	if !slices.ContainsFunc(batch, func(i opsdb.Item) bool { return i.KeyHash != 0 }) {
		return batch, nil
	}
	keys, err := r.ops.readBlockedKeys(ctx, r.op.verb())
	if err != nil {
		return nil, err
	}
	var others []opsdb.Item
	changes := opsdb.ItemChanges{}
	for _, i := range batch {
		blocker, blocked := keys[i.KeyHash]
		if !blocked || blocker.State != store.Failed {
			others = append(others, i)
			continue
		}
		q.failedKeys[i.KeyHash] = true
		changes.Add(i, opsdb.ItemSkipped, fmt.Sprintf("FAILED row %s has blocked the key since the preview", blocker.Row))
	}
	if len(changes) == 0 {
		return others, nil
	}
	return others, r.save(ctx, changes)
}
