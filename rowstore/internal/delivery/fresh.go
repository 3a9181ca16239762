package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// freshBuilder fills a Fresh claim with the first pending rows.
type freshBuilder struct {
	builder
	postponed []*state.DeliveryState // of rows for which another publisher has scheduled a retry
	young     youngRows

	// unchecked means that states is from an earlier claim. The first query that finds a row or omits a key checks it.
	unchecked bool

	// These fields describe one call of fill.
	category state.Category  // the lowest that is wanted
	behind   map[string]bool // keys with an earlier row of a lower category
	examined int             // rows that were read in full
	full     bool
}

func (l *lease) claimFresh(ctx context.Context, p store.ClaimParams) (*claim, error) {
	c, marksClaims := newClaim(l, store.Fresh), l.o.MarksClaims()
	if l.hasExclusive() {
		c.Waits = true
		return c, nil
	}
	if marksClaims || l.o.NextAttempt != "" {
		if err := l.tryCatchUp(ctx); err != nil {
			return nil, err
		}
	}
	defer l.beginRead()()
	b := &freshBuilder{builder: builder{l: l, p: p, c: c}}
	if err := l.o.DB.Search(ctx, b.build, func() bool { return len(c.rows) > 0 }); err != nil {
		l.abandon(c)
		return nil, fmt.Errorf("rowstore: read lease %d: %w", l.ID, l.o.DB.Explain(err))
	}
	l.ses.svc.watcher.Claimed(len(c.rows), c.More)
	if c.tentative = b.mayBeTentative(); len(c.rows) > 0 {
		l.backoff.claimed()
	}
	c.Steady = len(c.rows) > 0 && c.category == state.New && !c.More && !c.Waits && (c.tentative || !marksClaims)
	l.mu.Lock()
	if l.claims.open(c); l.bursts.hasRows() {
		c.NextDue = dueNow
	}
	// The watcher does not see when an unmapped row stops blocking its key.
	c.Costly = len(l.omitted) > 0 && len(b.unmapped.Blockers) == 0 && l.ses.svc.watcher.SeesPastBacklog()
	if !c.More { // otherwise keys could expire faster than claims get past their rows
		l.omitted.expire(time.Now())
	}
	l.mu.Unlock()
	if c.tentative {
		return c, nil
	}
	m := newMarking(c, b.postponed)
	if !m.needed() {
		return c, nil
	}
	err := l.writeOverlapping(ctx, &m.write, m.markRows, m.record)
	defer l.writing.Unlock()
	if err != nil {
		l.forget(c)
		return nil, err
	}
	return c, nil
}

// errStatesChanged reports that the delivery state of an earlier claim is out of date.
var errStatesChanged = errors.New("the delivery state has changed")

// build fills the claim. It reads the delivery state only if that has changed.
func (b *freshBuilder) build(ctx context.Context) error {
	if err := b.readUnmapped(ctx); err != nil {
		return err
	}
	if b.states = b.l.states.Load(); b.states != nil && !b.atLimit() { // at the limit, no query may follow
		b.unchecked = true
		if err := b.fillByCategory(ctx); !errors.Is(err, errStatesChanged) {
			return err
		}
		b.unchecked = false
	}
	if err := b.readStates(ctx); err != nil {
		return err
	}
	return b.fillByCategory(ctx)
}

func (b *freshBuilder) atLimit() bool {
	return b.p.MaxExceptions > 0 && b.states.Count >= b.p.MaxExceptions
}

// fillByCategory fills the claim from the highest category that has rows to send. Rows that were in
// flight at a crash come first, unless an earlier row has the same key. They add no delivery state,
// so they are sent even at the limit of MaxExceptions.
func (b *freshBuilder) fillByCategory(ctx context.Context) error {
	atLimit := b.atLimit()
	for _, category := range []state.Category{state.Crashed, state.Released, state.New} {
		last := b.states.Last[category]
		switch {
		case category == state.New && atLimit:
			b.c.Waits, b.c.AtLimit, b.c.More = true, true, false
			return nil
		case category == state.New:
			last = mapping.MaxSortKey
		case category == state.Released && !atLimit, last == "":
			continue
		}
		b.category, b.behind, b.examined, b.full = category, map[string]bool{}, 0, false
		if err := b.fill(ctx, last); err != nil || len(b.c.rows) > 0 {
			return err
		}
	}
	return nil
}

// fill examines the pending rows up to last until the claim is full. If too many must be skipped, it
// reads more. Each round starts at the first row again, because a row that has committed in the
// meantime must precede those that were written after it.
func (b *freshBuilder) fill(ctx context.Context, last mapping.SortKey) error {
	for want := b.p.MaxRecords + 1; ; want *= 2 {
		keys, rows, complete, err := b.listPending(ctx, last, want)
		if err != nil {
			return err
		}
		progress, err := b.offer(ctx, keys, rows)
		if err != nil {
			return err
		}
		if b.full || complete || b.examined > 16*b.p.MaxRecords+1000 {
			b.c.More = b.full || !complete && progress || b.category != state.New && len(b.c.rows) > 0
			return b.readLargePayloads(ctx)
		}
	}
}

// planListing returns a listing with room for want rows, besides those that the lease knows.
func (b *freshBuilder) planListing(want int) listing {
	l := b.l
	l.mu.Lock()
	defer l.mu.Unlock()
	q := listing{omitKeys: b.keysToOmit()}
	q.limit = want + l.skipped.len() + len(b.states.Rows) + l.claims.unmarked()
	mostlyNew := func(limit int) bool { return want == b.p.MaxRecords+1 && limit <= want+want/16 }
	switch claimed := l.claims.rows; {
	case l.o.MarksClaims(): // otherwise claimed rows look pending
	case l.o.CanOmitIDs() && mostlyNew(q.limit) && !mostlyNew(q.limit+len(claimed)):
		q.omitIDs = make([]int64, 0, len(claimed))
		for row := range claimed {
			id, _ := l.o.Keys.ID(row).(int64)
			q.omitIDs = append(q.omitIDs, id)
		}
	default:
		q.limit += len(claimed)
	}
	q.mostlyNew = mostlyNew(q.limit)
	return q
}

// listPending lists the first pending rows: those that the lease knows, and want others. rows is nil
// unless the query has also read them. complete means that there are no more up to last.
func (b *freshBuilder) listPending(ctx context.Context, last mapping.SortKey, want int) (keys []mapping.SortKey, rows map[mapping.SortKey]*state.Row, complete bool, err error) {
	l, q := b.l, b.planListing(want)
	b.c.Waits = b.c.Waits || slices.ContainsFunc(q.omitKeys, b.awaitsSettlement)
	var checksum int64
	var also extraColumns
	if b.unchecked {
		also.add(l.live.Checksum, &checksum)
	}
	if b.now == 0 && (l.o.NextAttempt != "" || l.o.MinAge > 0) { // one time for the whole claim
		also.add(l.o.Now(), &b.now)
	}
	keys, found, err := l.table.firstPending(ctx, q, b.payloadLimit(), also)
	if err == nil && b.unchecked && len(keys) == 0 && len(q.omitKeys) > 0 { // an omitted key may have been unblocked
		err = l.o.DB.Row(ctx, []any{&checksum}, `select `+l.live.Checksum)
	}
	if err == nil && b.unchecked && len(keys)+len(q.omitKeys) > 0 {
		if b.unchecked = false; checksum != b.states.Checksum {
			err = errStatesChanged
		}
	}
	if err == nil && found.rows != nil {
		err = b.check(ctx, found)
	}
	if err != nil {
		return nil, nil, false, err
	}
	complete = len(keys) < q.limit
	if i := slices.IndexFunc(keys, func(key mapping.SortKey) bool { return key > last }); i >= 0 {
		keys, complete = keys[:i], true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if b.category == state.New {
		l.skipped.prune(time.Now(), keys, l.bursts)
	}
	return keys, found.rows, complete, nil
}

// offer adds those of some rows to the claim that may join it. It reads them unless prefetched has
// them. progress means that it has examined a row.
func (b *freshBuilder) offer(ctx context.Context, keys []mapping.SortKey, prefetched map[mapping.SortKey]*state.Row) (progress bool, err error) {
	l := b.l
	l.mu.Lock()
	keys = slices.DeleteFunc(keys, b.known)
	for _, key := range keys {
		l.skipped.remove(key) // it no longer waits, but the claim may be full before choose reaches it
	}
	l.mu.Unlock()
	// After the first batch, many rows are skipped, so payloads are read only for the chosen rows.
	for payloadLimit := b.payloadLimit(); len(keys) > 0 && !b.full; payloadLimit = 0 {
		if len(b.c.rows) >= b.p.MaxRecords {
			b.full = true
			break
		}
		n, rows := len(keys), prefetched
		if rows == nil {
			n = min(n, b.p.MaxRecords)
			if rows, err = b.readRows(ctx, keys[:n], nil, payloadLimit); err != nil {
				return progress, err
			}
		}
		if err := b.reviseRequeued(ctx, keys[:n], nil, rows); err != nil {
			return progress, err
		}
		b.choose(keys[:n], rows)
		keys, b.examined, progress = keys[n:], b.examined+n, true
	}
	return progress, nil
}

// known reports whether a row is ruled out without reading it. The caller holds mu.
func (b *freshBuilder) known(row mapping.SortKey) bool {
	if b.unavailable(row) {
		return true
	}
	switch w, skipped := b.l.skipped.waiting[row]; {
	case !skipped:
		return false
	case w.aged > b.now:
		b.young.add(b.l.o.Keys, w.key, row)
		return true
	case b.unmapped.Blocks(w.key, row), b.young.blocks(b.l.o.Keys, w.key, row):
		return true
	case b.mustWait(w.key, row) && w.burst == b.l.bursts[w.key]:
		b.reportWait(w.key)
		return true
	}
	return false
}

// mustWait reports whether a row must wait for other rows of its key. The caller holds mu.
func (b *freshBuilder) mustWait(key string, row mapping.SortKey) bool {
	l := b.l
	return key != "" && (l.claims.paused[key] || l.bursts[key] != nil || l.recent.paused[key] || b.states.Blocks(key, row))
}

// reportWait tells the relay that more rows follow a settlement, unless a burst will serve the key.
// The caller holds mu.
func (b *freshBuilder) reportWait(key string) {
	b.c.Waits = b.c.Waits || b.l.bursts[key] == nil
}

// awaitsSettlement reports whether a settlement can unblock a key. After an operator has unblocked
// one, the watcher wakes the relay.
func (b *freshBuilder) awaitsSettlement(key string) bool {
	head := b.states.Heads[key]
	return head != nil && head.State != state.Failed
}

// choose claims or skips rows, in the order of keys.
func (b *freshBuilder) choose(keys []mapping.SortKey, rows map[mapping.SortKey]*state.Row) {
	l, c := b.l, b.c
	l.mu.Lock()
	defer l.mu.Unlock()
	c.rows, c.Records = slices.Grow(c.rows, len(rows)), slices.Grow(c.Records, len(rows))
	for _, row := range keys {
		r := rows[row]
		if r == nil { // no longer pending
			continue
		}
		r.State = b.states.Rows[row]
		switch key := r.Record.Key; {
		case !l.Lanes.Has(r.Record.Lane):
			l.skipped.addOtherLane(row, key)
		case l.o.Where.UntilAged(&r.Row, b.now) > 0:
			b.skipYoung(r)
		case b.unmapped.Blocks(key, row), b.young.blocks(l.o.Keys, key, row):
			l.skipped.add(row, key, nil)
		case b.mustWait(key, row):
			b.skip(row, key)
			b.reportWait(key)
		case r.State == nil && r.NextAttempt > b.now && b.now > 0:
			b.postpone(r)
		case r.State.Category() < b.category || key != "" && b.behind[key]:
			b.behind[key] = true
		case c.hasShare(key, b.p):
			l.bursts.start(key)
			c.burstKeys = append(c.burstKeys, key)
			b.skip(row, key)
		case !c.fits(r, b.p):
			b.full = true
			return
		default:
			l.claimRow(c, r)
		}
	}
}

// skip records that a row waits, and queues it if its key has a burst. The caller holds mu.
func (b *freshBuilder) skip(row mapping.SortKey, key string) {
	l := b.l
	if b.states.Heads[key].Isolated() && b.states.Blocks(key, row) {
		l.bursts.end(key) // the burst would overtake the isolated row once that is restored
	}
	// Sort keys hold times as they are stored. If the query sorts by instant, a burst keeps the query's order.
	l.skipped.add(row, key, l.bursts.add(key, row, l.o.Times.ReordersRows()))
}

// postpone adopts a retry that another publisher has scheduled, so that the row blocks its key.
func (b *freshBuilder) postpone(r *state.Row) {
	x := state.NewState(&r.Row)
	x.State, x.Due = state.Waiting, r.NextAttempt
	x.SetBlocking(b.l.o.Spec, false)
	b.postponed = append(b.postponed, x)
	b.l.states.Store(nil) // the set no longer matches its checksum
	b.states.Add(x)
	b.c.dueIn(mapping.Duration(x.Due - b.now))
}
