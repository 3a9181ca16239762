package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Merge implements store.Merger. Each lease takes its own snapshots, so two leases reach the same
// position only if they are given a common one at which to stop.
func (ses *session) Merge(ctx context.Context, a, b store.Lease) (_ store.Lease, _ bool, err error) {
	defer ses.db.explain(&err)
	la, lb := ses.leases.Get(a), ses.leases.Get(b)
	if la == nil {
		return a, false, store.ErrFenced
	}
	if lb == nil {
		return la.resolveMerge(ctx, b)
	}
	if la == lb || la.Destination != lb.Destination {
		return a, false, errors.New("pgstore: a merge requires two leases of the same destination")
	}
	first, second := la, lb
	if la.ID > lb.ID { // a fixed order prevents deadlocks
		first, second = lb, la
	}
	first.writing.Lock()
	defer first.writing.Unlock()
	second.writing.Lock()
	defer second.writing.Unlock()
	if err := la.resolve(ctx); err != nil {
		return a, false, err
	}
	if ses.leases.Get(b) == nil {
		return la.includes(b) // an ambiguous commit has merged them
	}
	if err := lb.resolve(ctx); err != nil {
		return a, false, err
	}
	pair := leasePair{la, lb}
	if !pair.aligned() {
		return a, false, pair.setStop(ctx)
	}
	if err := pair.merge(ctx, func() { ses.leases.Drop(lb.Lease) }); err != nil {
		return a, false, err
	}
	return la.Lease, true, nil
}

// resolveMerge is Merge for a lease that the session no longer has, possibly because of an ambiguous merge.
func (l *fence) resolveMerge(ctx context.Context, other store.Lease) (store.Lease, bool, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return l.Lease, false, err
	}
	return l.includes(other)
}

// includes returns the result of Merge if the lease already has the lanes of another, and otherwise store.ErrFenced.
func (l *fence) includes(other store.Lease) (store.Lease, bool, error) {
	if other.ID == l.ID || other.Lanes == 0 || other.Lanes&^l.Lanes != 0 {
		return l.Lease, false, store.ErrFenced
	}
	return l.Lease, true, nil
}

// leasePair is two leases whose writing the caller holds. The first absorbs the second.
type leasePair [2]*lease

// lock returns the function that unlocks both.
func (p leasePair) lock() func() {
	p[0].mu.Lock()
	p[1].mu.Lock()
	return func() {
		p[1].mu.Unlock()
		p[0].mu.Unlock()
	}
}

// aligned reports whether both are idle at the same position.
func (p leasePair) aligned() bool {
	defer p.lock()()
	return p[0].idle() && p[1].idle() && p[0].pos.done.base.text == p[1].pos.done.base.text
}

// maxMergeWait limits how long a lease stops for the other one, which can be lost.
const maxMergeWait = time.Second

// setStop makes the Fresh claims of both end at the current snapshot, unless they have a common stop.
func (p leasePair) setStop(ctx context.Context) error {
	unlock := p.lock()
	a, b := p[0].pos.mergeStop(), p[1].pos.mergeStop()
	unlock()
	if a != nil && b != nil && a.text == b.text {
		return nil
	}
	var now snapshot
	if err := p[0].db.pool.QueryRow(ctx, `select pg_current_snapshot()::text`).Scan(&now); err != nil {
		return fmt.Errorf("pgstore: %w", err)
	}
	defer p.lock()()
	for _, l := range p {
		l.pos.stop, l.pos.stopUntil = &now, time.Now().Add(maxMergeWait) //nolint:forbidigo // an interval in this process
	}
	return nil
}

// merge moves the lanes of the second lease to the first. It calls drop once that is known to have committed.
func (p leasePair) merge(ctx context.Context, drop func()) error {
	a, b := p[0], p[1]
	hi, page := max(a.pos.done.hi, b.pos.done.hi), max(a.pos.read.page, b.pos.read.page)
	lanes := a.Lanes | b.Lanes
	a.beginMove(&storekit.Write{Apply: func() {
		drop()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.Lanes, a.pos.done.hi, a.pos.done.page = lanes, hi, page
		a.pos.read, a.pos.stop = a.pos.done, nil // read can have skipped events of the other's lanes
		a.keys.absorb(&b.keys)
		a.rows.absorb(&b.rows)
	}})
	b.beginMove(&storekit.Write{Apply: func() {}}) // the merge deletes its row
	err := a.db.inTx(ctx, func(tx pgx.Tx) error {
		if err := lockDestination(ctx, tx, a.Destination); err != nil {
			return err
		}
		var n int
		if err := tx.QueryRow(ctx, `
			with gone as (delete from outbox_leases where lease = $1 and epoch = $2 and writes = $8 returning lanes),
			     kept as (update outbox_leases l set lanes = l.lanes | gone.lanes, base = $5::pg_snapshot,
			                target = null, at = 0, top = 0, hi = $6, page = $7, writes = writes + 1
			              from gone where lease = $3 and epoch = $4 and writes = $9 and `+sameRun("$10")+` returning 1)
			select count(*) from kept`, b.ID, b.Epoch, a.ID, a.Epoch, a.pos.done.base.text, hi, page, b.writes.Count(), a.writes.Count(), a.run).Scan(&n); err != nil {
			return err
		}
		if n == 0 {
			return store.ErrFenced
		}
		return nil
	})
	a.finishMove(err)
	if err != nil {
		b.finishMove(err)
		return fmt.Errorf("pgstore: merge lease %d into %d: %w", b.ID, a.ID, err)
	}
	return nil
}
