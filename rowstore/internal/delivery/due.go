package delivery

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// dueBuilder fills a Due claim with retries, delayed rows and the rows of bursts, in that order.
type dueBuilder struct {
	builder
	queued map[mapping.SortKey]string // the ordering keys of the rows that come from bursts
	lapsed []mapping.SortKey          // due retries whose rows are no longer pending
}

// claimDue marks delivery state rows as claimed before it returns, so that a concurrent operator
// action takes effect entirely before or after the claim.
func (l *lease) claimDue(ctx context.Context, p store.ClaimParams) (*claim, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.catchUp(ctx); err != nil {
		return nil, err
	}
	defer l.beginRead()()
	c := newClaim(l, store.Due)
	b := &dueBuilder{builder: builder{l: l, p: p, c: c}}
	if err := l.o.DB.Search(ctx, b.build, func() bool { return len(c.rows) > 0 }); err != nil {
		l.abandon(c)
		return nil, fmt.Errorf("rowstore: read due events of lease %d: %w", l.ID, l.o.DB.Explain(err))
	}
	l.mu.Lock()
	l.claims.open(c)
	l.mu.Unlock()
	if m := newMarking(c, nil); m.needed() {
		if err := l.write(ctx, &m.write, m.markRows, m.record); err != nil {
			l.forget(c)
			return nil, err
		}
	}
	return c, nil
}

func (b *dueBuilder) build(ctx context.Context) error {
	if err := b.l.o.DB.Row(ctx, []any{&b.now}, `select `+b.l.o.Now()); err != nil {
		return err
	}
	if err := b.readUnmapped(ctx); err != nil {
		return err
	}
	if err := b.readStates(ctx); err != nil {
		return err
	}
	full, err := b.offer(ctx, b.retries())
	if err == nil && !full {
		var delayed []mapping.SortKey
		if delayed, err = b.delayed(ctx); err == nil {
			full, err = b.offer(ctx, delayed)
		}
	}
	if err == nil && !full {
		full, err = b.offer(ctx, b.burstRows())
	}
	if o := b.l.o; err == nil && len(b.lapsed) > 0 && o.Where.Selected() != `` { // frees their keys without waiting for maintenance
		err = o.Reconciler.Rows(ctx, o.DB, b.lapsed)
	}
	if err != nil {
		return err
	}
	b.c.More = b.c.More || full
	return b.readLargePayloads(ctx)
}

// retries returns the rows whose next attempt is due, the earliest first.
func (b *dueBuilder) retries() []mapping.SortKey {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	var due []*state.DeliveryState
	for _, x := range b.states.Rows {
		switch {
		case x.State != state.Waiting:
		case x.Due > b.now:
			b.c.dueIn(mapping.Duration(x.Due - b.now))
		case x.EventKey != "" && b.states.Heads[x.EventKey] != x:
		case l.claims.hasKey(x.EventKey):
			b.c.Waits = true
		default:
			due = append(due, x)
		}
	}
	slices.SortFunc(due, func(x, y *state.DeliveryState) int {
		return cmp.Or(cmp.Compare(x.Due, y.Due), cmp.Compare(x.Key, y.Key))
	})
	keys := make([]mapping.SortKey, min(len(due), b.p.MaxRecords+1))
	for i := range keys {
		keys[i] = due[i].Key
	}
	return keys
}

// delayed returns the rows whose available_at has passed, except those that are known to wait.
func (b *dueBuilder) delayed(ctx context.Context) ([]mapping.SortKey, error) {
	l := b.l
	if l.o.AvailableAt == "" {
		return nil, nil
	}
	next, err := l.table.nextAvailableAt(ctx)
	if err != nil {
		return nil, err
	}
	if next.Valid {
		b.c.dueIn(max(dueNow, mapping.Duration(next.Int64-b.now)))
	}
	l.mu.Lock()
	omit := b.keysToOmit()
	b.c.Waits = b.c.Waits || slices.ContainsFunc(omit, l.claims.hasKey)
	limit := b.p.MaxRecords + 1 + len(l.claims.rows) + l.skipped.len() + len(b.states.Rows)
	l.mu.Unlock()
	keys, err := l.table.firstAvailable(ctx, omit, limit)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(keys, func(row mapping.SortKey) bool {
		w, skipped := l.skipped.waiting[row]
		return skipped && (b.mustWait(w.key) || b.unmapped.Blocks(w.key, row)) || b.unavailable(row)
	}), nil
}

// mustWait reports whether a key is blocked or has rows in another claim. The caller holds mu.
func (b *dueBuilder) mustWait(key string) bool {
	claimed := b.l.claims.hasKey(key)
	if key == "" || b.states.Heads[key] == nil && (!claimed || b.c.perKey[key] > 0) {
		return false
	}
	b.c.Waits = b.c.Waits || claimed
	return true
}

// burstRows returns another share of each burst whose key is neither blocked nor claimed.
func (b *dueBuilder) burstRows() (keys []mapping.SortKey) {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	keys, b.queued = l.bursts.next(cmp.Or(b.p.KeyShare, b.p.MaxRecords), b.p.MaxRecords, func(key string) bool {
		if b.states.Heads[key] != nil {
			return false
		}
		claimed := l.claims.hasKey(key)
		b.c.Waits = b.c.Waits || claimed
		return !claimed
	})
	return keys
}

// offer adds rows to the claim until it is full.
func (b *dueBuilder) offer(ctx context.Context, keys []mapping.SortKey) (full bool, err error) {
	if len(keys) == 0 {
		return false, nil
	}
	inPlace := slices.DeleteFunc(slices.Clone(keys), func(row mapping.SortKey) bool { return !b.states.Rows[row].InPlace() })
	rows, err := b.readRows(ctx, keys, inPlace, b.payloadLimit())
	if err == nil {
		err = b.reviseRequeued(ctx, keys, inPlace, rows)
	}
	if err != nil {
		return false, err
	}
	l, c := b.l, b.c
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, row := range keys {
		r := rows[row]
		if r == nil { // no longer pending
			if b.states.Rows[row].Is(state.Waiting) {
				b.lapsed = append(b.lapsed, row)
			}
			b.dequeue(row)
			continue
		}
		r.State = b.states.Rows[row]
		switch key, retry := r.Record.Key, r.State.Is(state.Waiting); {
		case !l.Lanes.Has(r.Record.Lane):
			l.skipped.addOtherLane(row, key)
		case !retry && b.unmapped.Blocks(key, row):
			l.skipped.add(row, key, nil)
			b.dequeue(row)
		case !retry && b.mustWait(key):
			l.skipped.add(row, key, nil)
		case c.hasShare(key, b.p):
			c.More = true
		case !c.fits(r, b.p):
			return true, nil
		default:
			l.claimRow(c, r)
			b.dequeue(row)
		}
	}
	return false, nil
}

// dequeue removes a row from its burst, if it came from one. The caller holds mu.
func (b *dueBuilder) dequeue(row mapping.SortKey) {
	if key, ok := b.queued[row]; ok {
		l := b.l
		if l.bursts.pop(key, l.claims.last+1); !l.claims.hasKey(key) {
			l.bursts.endIfEmpty(key)
		}
	}
}
