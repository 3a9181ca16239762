package pgstore

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/store"
)

var _ store.StreamSession = (*session)(nil)

// Advance implements store.StreamSession with two statements in one round trip. The first reads the new
// events, and leaves their page in a setting of the transaction. The second checks the partitions
// in a later snapshot, and writes the settlements and that page. Without either, it writes only if
// the position needs saving.
func (ses *session) Advance(ctx context.Context, p store.ClaimParams, settle []store.Settlement) (_ *store.Claim, err error) {
	defer ses.db.explain(&err)
	l, err := ses.leaseFor(ctx, p)
	if err != nil {
		return nil, err
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return nil, err
	}
	a, err := l.newAdvance(p, store.CommitParams{Lease: p.Lease, Settle: settle})
	if a == nil {
		return nil, err
	}
	defer l.log.recycle(a.scan.found)
	err = l.db.deliveryLog.Commit(ctx, overrideConn(l.db.pool), a.commit, func(records []deliverylog.Record) error { return a.run(ctx, records) })
	if err != nil {
		return nil, err
	}
	c, err := a.claim()
	if err != nil {
		return nil, err
	}
	return l.addHints(c, p), nil
}

// steady reports whether the next page can be read without regard to the rest of the lease's state.
func (s *leaseState) steady(maxRows int) bool {
	return s.pos.read.target == nil && s.pos.mergeStop() == nil && len(s.claims.redo) == 0 && !s.claims.exclusive() &&
		len(s.keys.blocked) == 0 && (maxRows == 0 || len(s.rows.waiting) < maxRows)
}

// advance is one call of Advance.
type advance struct {
	l      *lease
	commit store.CommitParams
	plan   *plan
	scan   *pageScan
	save   bool // the lease is written even if there are no new events

	// read is nil if the new events do not fit in a page, or the partitions have changed.
	// Its To is 0 if there are none.
	read *page
}

// newAdvance returns nil unless the lease is steady, and the settlements change only its own row.
func (l *lease) newAdvance(p store.ClaimParams, c store.CommitParams) (*advance, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	plan := newPlan(&l.leaseState)
	if err := plan.build(c); err != nil {
		return nil, fmt.Errorf("pgstore: %w", err)
	}
	changesRows := len(plan.put)+len(plan.drop)+len(plan.rebased)+len(plan.keys)+len(plan.rejoined) > 0
	unstarted := slices.ContainsFunc(plan.claims.open, func(f *freshClaim) bool { return !f.started })
	if changesRows || unstarted || !l.steady(p.MaxExceptions) {
		return nil, nil
	}
	p.Lease = l.Lease
	a := &advance{l: l, commit: c, plan: plan, scan: l.newScan(p), save: len(c.Settle)+len(plan.settled) > 0 || l.pos.needsSaving()}
	a.scan.found = l.log.takeBatch()
	return a, nil
}

// run sends both statements, and applies the settlements.
func (a *advance) run(ctx context.Context, deliveries []deliverylog.Record) error {
	l, p, from := a.l, a.scan.params, a.scan.from
	l.mu.Lock()
	args, err := a.plan.leaseArguments(&l.fence, deliveries)
	l.mu.Unlock()
	if err != nil {
		return err
	}
	statement := advanceSQL
	if len(deliveries) > 0 {
		statement = recordingAdvanceSQL
	}
	number := from.page + 1 // as claimPage will assign it
	examined := min(l.log.scanLimit, int64(p.MaxRecords)*outrider.Lanes/int64(l.Lanes.Len())+1)
	var written, owned bool
	var b pgx.Batch
	b.Queue(l.db.sql.steady, mask(l.Lanes), min(p.MaxBytes, math.MaxInt32), from.base.text, examined, p.MaxRecords, number).Query(a.scan.collect)
	b.Queue(statement, append(args, l.log.fingerprint.Load(), a.save)...).QueryRow(func(r pgx.Row) error { return r.Scan(&a.read, &written, &owned) })

	w := &storekit.Write{Params: a.commit}
	w.Apply = l.locked(func() {
		a.plan.apply()
		if w.Recovered() {
			l.recoverPage(l.stored, number)
		}
	})
	if err := l.send(ctx, w, &b); err != nil {
		l.moving.Store(true)
		return err
	}
	if written {
		l.writes.Confirm()
		return nil
	}
	l.writes.Abort()
	if !owned || a.save || a.read != nil && a.read.To > 0 {
		return store.ErrFenced
	}
	return nil
}

// recoverPage schedules the page that Advance has started but cannot return, if any, to be read again.
func (s *leaseState) recoverPage(stored unsettled, number int64) {
	if i := slices.IndexFunc(stored.Open, func(pg page) bool { return pg.Page == number }); i >= 0 {
		s.claims.redo, s.pos.read.page = stored.Open[i:i+1], number
	}
}

// claim returns the claim that the transaction has started.
func (a *advance) claim() (*store.Claim, error) {
	l, s := a.l, a.scan
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case a.read == nil:
		return &store.Claim{Lease: l.Lease, More: true}, nil
	case s.found.more: // steadySQL has underestimated the size, so some rows were not scanned
		l.recoverPage(unsettled{Open: []page{*a.read}}, a.read.Page)
		return &store.Claim{Lease: l.Lease, More: true}, nil
	case a.read.To == 0:
		now, err := parseSnapshot(a.read.Snap)
		if err == nil {
			l.skipEmpty(s.from.base, now)
		}
		return &store.Claim{Lease: l.Lease}, err
	}
	s.found.sort()
	s.page, s.lastSize = *a.read, len(s.found.rows)+1
	f, err := l.claimPage(s)
	if err != nil {
		return nil, err
	}
	if f.l, f.started = l, true; f.empty() {
		return &store.Claim{Lease: l.Lease, More: true}, nil // the next claim settles the page
	}
	return f.claim, nil
}

// eventsAfterSnapshot is a FROM item, e, with the committed events that are not visible in the snapshot $3.
// It has up to $4 events for each range of transactions.
const eventsAfterSnapshot = `(select pg_snapshot_xmax($3::pg_snapshot), pg_snapshot_xmax(pg_current_snapshot())
			union all
			select t, t from pg_snapshot_xip($3::pg_snapshot) t where pg_visible_in_snapshot(t, pg_current_snapshot())) x(first, last)
		cross join lateral (
			select * from outbox_events where tx_id >= x.first and tx_id <= x.last and pg_visible_in_snapshot(tx_id, pg_current_snapshot())
			order by tx_id, id limit $4) e`

// steadySQL returns the events after the snapshot $3, if they are at most $5 with $2 bytes, and
// all lanes together have fewer than $4. It then sets outrider.page to their page, with the number $6.
// The size of a row is at least its Record.Size.
func steadySQL(columns string) string {
	return `
	with new as materialized (
		select ` + columns + `, ` + inLanes + ` as own
		from ` + eventsAfterSnapshot + `
		limit $4)
	select * from new where own and (
		select set_config('outrider.page', case
			when count(*) < $4 and count(*) filter (where own) <= $5
			 and coalesce(sum(size::bigint + octet_length(concat(aggregate_type, aggregate_id, event_type, key, content_type, headers))) filter (where own), 0) <= $2
			then concat('{"base":"', $3::pg_snapshot, '","snap":"', pg_current_snapshot(), '","from":', coalesce(min(id) filter (where own) - 1, 0),
				',"to":', coalesce(max(id) filter (where own), 0), ',"last":true,"page":', $6::bigint, ',"n":', count(*) filter (where own and not later), '}')
			else '' end, true) <> ''
		from new)`
}

// advanceSQL and recordingAdvanceSQL are leaseSQL and recordingLeaseSQL with the page of steadySQL. Their
// last parameters are the fingerprint of the partitions and advance.save. They return advance.read,
// whether the lease was written, and whether it was owned when the statement began.
var advanceSQL, recordingAdvanceSQL = advanceWrites("", "$14", "$15"), advanceWrites(deliveryWrites, "$15", "$16")

func advanceWrites(more, fingerprint, save string) string {
	const found = `(select page from read where page->>'to' <> '0')`
	return `
	with read as materialized (
		select nullif(current_setting('outrider.page', true), '')::jsonb as page where (` + fingerprintSQL + `) = ` + fingerprint + `),` +
		leaseWrites(`coalesce(jsonb_insert($10::json::jsonb, '{open,-1}', `+found+`, true)::json, $10)`, ` and (`+save+` or exists `+found+`)`) + more + `
	select (select page from read), exists (select from l), exists (select from l) or exists (select from outbox_leases where ` + ownedSQL + `)`
}
