package logstore

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// dueClaim is the store's part of a Due claim.
type dueClaim struct {
	l       *lease
	claim   *store.Claim
	drains  []*drain
	page    int64
	settled bool
}

// drain is the part of a Due claim that belongs to one blocked key: its head, if that is due, and
// successors. Without a key, it is one unordered delivery state row.
type drain struct {
	key     string
	first   int        // the index of its first record in the claim
	events  []eventRef // of its records
	hasHead bool       // the first event has a delivery state row
	to      int64      // the position up to which it covers the key
	page    int64      // of the successors' sequences; 0 for the claim's own page
	delayed []row
	omits   bool // it has omitted events, so the key's position must be written
}

// head returns the event that has a delivery state row, or zero.
func (dr *drain) head() eventRef {
	if !dr.hasHead {
		return eventRef{}
	}
	return dr.events[0]
}

// events returns the events of the claim's records.
func (d *dueClaim) events() (events []eventRef) {
	for _, dr := range d.drains {
		events = append(events, dr.events...)
	}
	return events
}

// forget lets the next Due claim find the events of a claim that will not be sent.
func (d *dueClaim) forget() {
	l := d.l
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, dr := range d.drains {
		delete(l.claimed, dr.head().id)
		if k := l.blocked[dr.key]; k != nil {
			k.claimed = 0
		}
	}
}

// dueRow is a delivery state row that is due.
type dueRow struct {
	eventRef
	due, page, waited           int64
	unorderedSince              int64
	lane                        int
	key, state                  string
	attempts, starts, batchSize int
	overridden                  bool
}

// claimDue claims due delivery state rows and the successors of blocked keys. Unlike a Fresh claim,
// it is written at once, so that an operator's action on the same event either precedes or follows it.
func (l *lease) claimDue(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	if err := l.db.checkIDs(ctx, nil); err != nil {
		return nil, err
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return nil, err
	}
	for range maxEmptyReads {
		c, again, err := l.readDue(ctx, p)
		if err != nil {
			return nil, l.db.errorf("read due events of lease %d: %w", l.ID, err)
		}
		if !again {
			return c, nil
		}
	}
	return &store.Claim{Lease: l.Lease, Kind: store.Due, More: true}, nil
}

// readDue builds a claim. again reports that it has no records, but that another attempt may find some.
func (l *lease) readDue(ctx context.Context, p store.ClaimParams) (c *store.Claim, again bool, err error) {
	c = &store.Claim{Lease: l.Lease, Kind: store.Due}
	l.mu.Lock()
	c.Waits = l.exclusive()
	l.mu.Unlock()
	if c.Waits {
		return c, false, nil
	}
	b := &dueBuilder{l: l, p: p, d: &dueClaim{l: l, claim: c}}
	c.Driver = b.d
	found, err := b.findDue(ctx)
	if err != nil {
		return nil, false, err
	}
	b.enqueue(found)
	if err := b.fill(ctx); err != nil {
		return nil, false, err
	}
	if len(b.d.drains)+len(b.suspended)+len(b.failed) == 0 {
		c.Waits = b.waits
		return c, false, nil
	}
	if err := b.write(ctx); err != nil {
		return nil, false, err
	}
	if len(c.Records) > 0 {
		return c, false, nil
	}
	// Every event was delayed, omitted or deleted, so the claim is settled here.
	err = l.commit(ctx, store.CommitParams{Lease: l.Lease, Settle: []store.Settlement{{Claim: c}}}, store.CommitParams{})
	if err != nil {
		b.d.forget()
	}
	return c, true, err
}

const (
	activeRows = ` from {exceptions} {index outbox_stream_exceptions_due_idx}
		where ` + inLanes + ` and state in ('WAITING', 'SCHEDULED', 'PUBLISHING')`
	skippedHeads = ` from {held_keys} {index outbox_stream_held_keys_freed_idx} where ` + inLanes + ` and freed > 0`

	// duePollSQL is the only query of a Due claim that finds nothing.
	duePollSQL = `select ?3, exists (select 1` + skippedHeads + `), (select {active_due_at}` + activeRows + `
		and {active_due_at} is not null order by {active_due_at} limit 1)`
	nextDueSQL = `select {active_due_at}` + activeRows + ` and {active_due_at} > ?3 order by {active_due_at} limit 1`
	dueSQL     = `select id, {position}, due_at, page, waited, lane, event_key, state, attempts, starts, together, {overridden}, ` + unorderedSince + activeRows + `
		and {active_due_at} <= ?3 order by {active_due_at} limit ?4`
)

// findDue returns the unclaimed delivery state rows that are due, up to one more than the claim can
// hold. It sets the builder's time and the claim's NextDue.
func (b *dueBuilder) findDue(ctx context.Context) ([]*dueRow, error) {
	l := b.l
	now, err := l.db.clock(ctx)
	if err != nil {
		return nil, err
	}
	var skipped bool
	var earliest sql.NullInt64
	if err := l.db.row(ctx, []any{&b.now, &skipped, &earliest}, duePollSQL, l.Destination, mask(l.Lanes), now); err != nil {
		return nil, err
	}
	if skipped {
		if err := l.dropSkippedHeads(ctx); err != nil {
			return nil, err
		}
		if b.now, err = l.db.time(ctx); err != nil { // the rows that it resumed are due now
			return nil, err
		}
	} else if !earliest.Valid || earliest.Int64 > b.now {
		b.d.claim.NextDue = time.Duration(max(0, earliest.Int64-b.now)) * time.Microsecond
		return nil, nil
	}
	err = l.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var at int64
		err := r.Scan(&at)
		b.d.claim.NextDue = time.Duration(at-b.now) * time.Microsecond
		return false, err
	}, nextDueSQL, l.Destination, mask(l.Lanes), b.now)
	if err != nil {
		return nil, err
	}
	return l.dueRows(ctx, b.now, b.p.MaxRecords+1)
}

func (l *lease) dueRows(ctx context.Context, now int64, limit int) (found []*dueRow, err error) {
	l.mu.Lock()
	limit += len(l.claimed)
	l.mu.Unlock()
	err = l.db.query(ctx, func(r *sql.Rows) (bool, error) {
		x := &dueRow{}
		err := r.Scan(&x.id, &x.pos, &x.due, &x.page, &x.waited, &x.lane, &x.key, &x.state, &x.attempts, &x.starts, &x.batchSize, &x.overridden, &x.unorderedSince)
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.claimed[x.id] {
			found = append(found, x)
		}
		return true, err
	}, dueSQL, l.Destination, mask(l.Lanes), now, limit)
	return found, err
}

// dropSkippedHeads moves blocked keys past the heads that operators have skipped.
func (l *lease) dropSkippedHeads(ctx context.Context) error {
	skipped := map[string]int64{} // positions
	err := l.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var key string
		var pos int64
		err := r.Scan(&key, &pos)
		skipped[key] = pos
		return true, err
	}, `select event_key, freed`+skippedHeads, l.Destination, mask(l.Lanes))
	if err != nil {
		return err
	}
	apply := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		for key, pos := range skipped {
			if k := l.blocked[key]; k != nil && k.head.pos == pos {
				delete(l.waiting, k.head.id)
				k.dropHead()
				k.suspended = false
			}
		}
	}
	return l.write(ctx, &storekit.Write{Apply: apply}, func(t *tx) error {
		if err := l.update(t, ``); err != nil {
			return err
		}
		for key, pos := range skipped {
			if err := t.queue(`update {held_keys} set freed = 0 where destination = ? and {key_is ?} and freed = ?`, l.Destination, key, pos); err != nil {
				return err
			}
			if err := l.resumeKey(t, key); err != nil {
				return err
			}
		}
		return nil
	})
}
