package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// Headers of the events that an operation delivers.
const (
	// HeaderReplayCount is the number of operations that have released the event.
	HeaderReplayCount = "replay_count"
	// HeaderReplayID is the operation's ID. With the event ID, it identifies the delivery.
	HeaderReplayID = "replay_id"
)

// observe records the outcomes of released events.
func (r *operationRun) observe(ctx context.Context) error {
	for _, q := range r.queues {
		released := slices.SortedFunc(maps.Values(q.released), func(a, b opsdb.Item) int { return cmp.Compare(a.SortKey, b.SortKey) })
		for items := range slices.Chunk(released, store.MaxRows) {
			entries, err := r.ops.currentEntries(ctx, items)
			if err != nil {
				return err
			}
			if r.op.Running {
				if err := r.observeCancellations(ctx, q, items, entries); err != nil {
					return err
				}
				continue
			}
			blockers, err := r.ops.queries.entriesOf(ctx, blockingRows(entries))
			if err != nil {
				return wrap("read the blocking events", err)
			}
			finished, err := r.finishedEvents(ctx, items, entries)
			if err != nil {
				return wrap("read the deliveries", err)
			}
			if changes := r.outcomes(q, items, entries, blockers, finished); len(changes) > 0 {
				if err := r.save(ctx, changes); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// finishedEvents returns the evidence for the items whose events are published or deleted, by row ID.
func (r *operationRun) finishedEvents(ctx context.Context, items []opsdb.Item, entries map[string]store.Entry) (map[string]*evidence, error) {
	var events []store.Scanned
	for _, i := range items {
		if e, found := entries[i.Row]; !found || e.State == store.Published {
			events = append(events, store.Scanned{Entry: store.Entry{
				Destination: i.Destination, Row: i.Row, EventID: i.EventID, State: store.Published, CreatedAt: e.CreatedAt,
			}})
		}
	}
	if len(events) == 0 {
		return nil, nil
	}
	released, err := r.ops.queries.releases(ctx, convertAll(events, func(e store.Scanned) string { return e.EventID }))
	if err != nil {
		return nil, err
	}
	found, err := readEvidence(ctx, r.ops.cfg.store, events, released)
	finished := make(map[string]*evidence, len(found))
	for n := range found {
		finished[found[n].Row] = &found[n]
	}
	return finished, err
}

func blockingRows(entries map[string]store.Entry) (rows []string) {
	for _, e := range entries {
		if row := blockingRow(e); row != "" {
			rows = append(rows, row)
		}
	}
	return rows
}

func (r *operationRun) outcomes(q *releaseQueue, items []opsdb.Item, entries map[string]store.Entry, blockers map[entryKey]store.Entry, finished map[string]*evidence) opsdb.ItemChanges {
	changes := opsdb.ItemChanges{}
	var unfinished store.Entry
	table, deletes := r.ops.cfg.Store.(interface{ DeletesDelivered() bool })
	for _, i := range items {
		e, found := entries[i.Row]
		switch v := finished[i.Row]; {
		case found && isReplaced(i, e):
			changes.Add(i, opsdb.ItemSkipped, replacedBy(e))
		case v != nil && v.sinceRelease(store.DeliveryFiltered):
			const message = "the relay's match filtered the event out; correct the match and reload the relay"
			changes.Add(i, opsdb.ItemFailed, message)
			r.recent.add(true, message)
		case v != nil && v.sinceRelease(store.DeliveryConfirmed), !found && deletes && table.DeletesDelivered():
			changes.Add(i, opsdb.ItemSucceeded, "")
			r.recent.add(false, "")
		case v != nil && found && v.unrecorded: // records are optional, and a role need not have access to them
			changes.Add(i, opsdb.ItemSucceeded, "delivery not recorded")
			r.recent.add(false, "")
		case v != nil:
			changes.Add(i, opsdb.ItemSkipped, "the event is finished, but no confirmation is recorded; check the receiver")
		case e.State == store.Failed || e.State == store.Discarded || e.State == store.Excluded:
			message := cmp.Or(e.Message, describeState(e))
			changes.Add(i, opsdb.ItemFailed, message)
			r.recent.add(true, message)
		case blockers[entryKey{blockingRow(e), e.Destination}].State == store.Failed:
			// Waiting would stall this operation, which excludes the one that could unblock the key.
			message := fmt.Sprintf("FAILED row %s blocks the key; the event is sent after that row is retried or skipped", blockingRow(e))
			changes.Add(i, opsdb.ItemFailed, message)
			r.recent.add(true, message)
		case e.State == store.InHand && r.ops.cfg.Tasks:
			q.progressAt = time.Now() // a task can run for longer than the stall timeout
		case unfinished.Row == "":
			unfinished = e
		}
	}
	if e := unfinished; e.Row != "" {
		q.waitingFor = fmt.Sprintf("row %s is %s: %s", e.Row, displayState(e), cmp.Or(e.Message, e.Reason, "no error"))
	}
	return changes
}

// release applies the verb to at most limit events of a destination.
func (r *operationRun) release(ctx context.Context, q *releaseQueue, limit int) error {
	if !q.loaded && len(q.queued) < lookahead {
		items, err := r.ops.db.Items.List(ctx, opsdb.ItemFilter{Operation: r.id, Destination: q.destination, State: opsdb.ItemQueued, After: q.cursor}, store.MaxRows)
		if err != nil {
			return wrap("read items", err)
		}
		if q.queued, q.loaded = append(q.queued, items...), len(items) < store.MaxRows; !q.loaded {
			q.cursor = items[len(items)-1].SortKey
		}
	}
	batch, skipped := q.take(limit, r.op.verb().delivers(), time.Now())
	if err := r.settleUnchanged(ctx, skipped, opsdb.ItemSkipped, "an earlier event of its key failed"); err != nil || len(batch) == 0 {
		return err
	}
	batch, err := r.skipBlocked(ctx, q, batch)
	if err != nil || len(batch) == 0 {
		return err
	}
	overrides, err := r.overrides(ctx, batch)
	if err != nil {
		return err
	}
	if r.op.FromArchive {
		return r.reinsert(ctx, batch, overrides)
	}
	return r.apply(ctx, batch, overrides)
}

func (r *operationRun) overrides(ctx context.Context, batch []opsdb.Item) (map[string]store.Override, error) {
	if !r.op.verb().delivers() {
		return nil, nil
	}
	edited, err := r.ops.editedPayloads(ctx, batch)
	if err != nil {
		return nil, err
	}
	overrides := make(map[string]store.Override, len(batch))
	for _, i := range batch {
		overrides[i.Row] = store.Override{Target: r.op.Target, Payload: edited[i.Edit],
			Headers: map[string]string{HeaderReplayCount: strconv.Itoa(i.ReplayCount), HeaderReplayID: r.id}}
	}
	return overrides, nil
}

// apply changes the events of a batch, and settles the items of those that stay unchanged.
func (r *operationRun) apply(ctx context.Context, batch []opsdb.Item, overrides map[string]store.Override) error {
	// A discard exists only if its preview has passed checkDiscard.
	p := store.ApplyParams{Action: r.op.verb().action(), Named: r.op.Queued, Scheduled: r.op.Queued, Superseded: r.op.ByID, AsPublished: true, Overrides: overrides}
	unchanged, err := r.applyAction(ctx, batch, p)
	if err == nil && r.op.Running {
		unchanged, err = r.applyAction(ctx, unchanged, store.ApplyParams{Action: store.RequestCancel})
	}
	if err == nil && r.op.Queued && !r.ops.cfg.Tasks {
		unchanged, err = r.failStillScheduled(ctx, unchanged)
	}
	if err != nil {
		return err
	}
	return r.skipUnchanged(ctx, unchanged)
}

// applyAction changes events and their items in one transaction, and returns the items that are still queued.
func (r *operationRun) applyAction(ctx context.Context, batch []opsdb.Item, p store.ApplyParams) ([]opsdb.Item, error) {
	if len(batch) == 0 {
		return nil, nil
	}
	unstarted, err := r.ops.unstarted(ctx, r.op.Unstarted)
	if err != nil {
		return nil, err
	}
	p.Destination, p.Rows, p.Holds = batch[0].Destination, itemRows(batch), holdsItems(batch)
	changed, err := r.ops.cfg.store.Apply(ctx, p, func(ctx context.Context, tx outrider.Execer, changed []string) error {
		changes, _ := applied(p.Action, unstarted, batch, changed)
		return r.ops.db.Items.Save(ctx, tx, r.op.Operation, r.cfg.LeaseTTL, changes)
	})
	if err != nil && !errors.Is(err, store.ErrRowRejected) {
		return nil, wrap(r.op.Verb+" events", err)
	}
	changes, unchanged := applied(p.Action, unstarted, batch, changed)
	r.committed(changes)
	if err != nil {
		for range unchanged {
			r.recent.add(true, err.Error())
		}
		return nil, r.settleUnchanged(ctx, unchanged, opsdb.ItemFailed, err.Error())
	}
	return unchanged, nil
}

// applied splits a batch by whether the store changed the rows. Before the first start, no outcome is
// awaited: an event that stayed FAILED until then would be overtaken.
func applied(action store.Action, unstarted bool, batch []opsdb.Item, changed []string) (changes opsdb.ItemChanges, unchanged []opsdb.Item) {
	state, detail := opsdb.ItemReleased, ""
	switch action {
	case store.Discard, store.Restore:
		state = opsdb.ItemSucceeded
	case store.RequestCancel:
		detail = "cancellation requested"
	}
	if unstarted {
		state, detail = opsdb.ItemSucceeded, "made pending before the first start"
	}
	changes, changed = opsdb.ItemChanges{}, slices.Sorted(slices.Values(changed))
	for _, i := range batch {
		if _, found := slices.BinarySearch(changed, i.Row); found {
			changes.Add(i, state, detail)
		} else {
			unchanged = append(unchanged, i)
		}
	}
	return changes, unchanged
}

// settleUnchanged gives a final state to items whose events were not changed.
func (r *operationRun) settleUnchanged(ctx context.Context, items []opsdb.Item, state, detail string) error {
	for chunk := range slices.Chunk(items, store.MaxRows) {
		changes := opsdb.ItemChanges{}
		for _, i := range chunk {
			changes.Add(i, state, detail)
		}
		if err := r.save(ctx, changes); err != nil {
			return err
		}
	}
	return nil
}
