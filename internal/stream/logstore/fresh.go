package logstore

import (
	"context"
	"database/sql"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// freshClaim is the store's part of a Fresh claim.
type freshClaim struct {
	l      *lease
	claim  *store.Claim
	number int64
	page   page
	before int64 // the lease's read position before the claim

	events    []eventRef    // of the records
	delayed   []row         // events of the page that are not due yet
	overShare []*blockedKey // keys that exceeded their share of the claim
	seen      []int64       // the row IDs of the whole page, if the sampler wants a page
	omits     bool          // the page has omitted events, so its end must be written
	redo      bool
	started   bool
	settled   bool // detached records can still be in flight
}

func (f *freshClaim) empty() bool { return len(f.events) == 0 }

// keys yields the key and the position of each record and each delayed event.
func (f *freshClaim) keys(yield func(key string, pos int64) bool) {
	for i, e := range f.events {
		if !yield(f.claim.Records[i].Key, e.pos) {
			return
		}
	}
	for i := range f.delayed {
		if !yield(f.delayed[i].rec.Key, f.delayed[i].pos) {
			return
		}
	}
}

func (f *freshClaim) has(key string) bool {
	for k := range f.keys {
		if k == key {
			return true
		}
	}
	return false
}

// maxEmptyReads limits how often one call of Claim reads on after it found nothing to send.
const maxEmptyReads = 16

// Claim implements store.Session.
func (ses *session) Claim(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return nil, store.ErrFenced
	}
	if p.MaxRecords <= 0 || p.MaxBytes <= 0 {
		return nil, ses.db.errorf("ClaimParams.MaxRecords and MaxBytes are required")
	}
	if p.Kind == store.Due {
		return l.claimDue(ctx, p)
	}
	var c *store.Claim
	more := true
	for i := 0; c == nil && more && i < maxEmptyReads; i++ {
		var err error
		if c, more, err = l.claimFresh(ctx, p); err != nil {
			return nil, err
		}
	}
	if c == nil {
		c = &store.Claim{Lease: l.Lease, Kind: store.Fresh, More: more}
	}
	return l.addHints(c, p), nil
}

// addHints tells the relay and the watcher what should follow a Fresh claim.
func (l *lease) addHints(c *store.Claim, p store.ClaimParams) *store.Claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.drainable {
		c.NextDue, l.drainable = time.Nanosecond, false // 0 would mean never
	}
	c.Steady = !c.More && !c.Waits && l.steady(p)
	l.ses.st.leasePolls.Store(c.Steady)
	return c
}

// claimFresh reads the next page. The claim is nil if the page has nothing to send.
func (l *lease) claimFresh(ctx context.Context, p store.ClaimParams) (c *store.Claim, more bool, err error) {
	// An empty page remains open if it was read during a commit.
	l.mu.Lock()
	unflushed := len(l.open) > 0 && l.open[0].empty()
	l.mu.Unlock()
	if unflushed || l.unresolved {
		if err := l.flush(ctx); err != nil {
			return nil, false, err
		}
		l.unresolved = false
	}
	if full, err := l.full(ctx, p.MaxExceptions); err != nil {
		return nil, false, err
	} else if full {
		return &store.Claim{Lease: l.Lease, Kind: store.Fresh, Waits: true, AtLimit: true}, false, nil
	}
	s := l.nextScan(p)
	if s == nil {
		return nil, false, nil
	}
	if err := s.run(ctx); err != nil {
		return nil, false, l.db.errorf("read lease %d: %w", l.ID, err)
	}
	// The check follows the read, so that the lease never advances past reused IDs.
	if err := l.db.checkIDs(ctx, s.rows); err != nil {
		return nil, false, err
	}
	c, more, flush := l.claimPage(s)
	if flush {
		if err := l.flush(ctx); err != nil {
			return nil, false, err
		}
	}
	return c, more, nil
}

// full reports whether the lease has reached its limit of delivery state rows. A blocked key without
// a waiting head counts as one. A drained key does not, because it can rejoin the lease only if the
// lease keeps reading.
func (l *lease) full(ctx context.Context, limit int) (bool, error) {
	reached := func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		n := len(l.waiting)
		if n+len(l.blocked) < limit {
			return false
		}
		for _, k := range l.blocked {
			if _, ok := l.waiting[k.head.id]; !ok && !k.drained(l) {
				n++
			}
		}
		return n >= limit
	}
	if limit == 0 || !reached() {
		return false, nil
	}
	// Operators may have skipped some events.
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return false, err
	}
	waiting := map[int64]struct{}{}
	err := l.db.query(ctx, func(r *sql.Rows) (bool, error) {
		var id int64
		err := r.Scan(&id)
		waiting[id] = struct{}{}
		return true, err
	}, waitingSQL, l.Destination, mask(l.Lanes))
	if err != nil {
		return false, l.db.errorf("count waiting events of lease %d: %w", l.ID, err)
	}
	l.mu.Lock()
	l.waiting = waiting
	l.mu.Unlock()
	return reached(), nil
}

const waitingSQL = `
	select id from {exceptions} {index outbox_stream_exceptions_state_idx}
	where ` + inLanes + ` and state in ('WAITING', 'PUBLISHING')`

// claimPage turns the result of a scan into a claim, or returns nil if it has nothing to send. flush
// reports that the caller must then write the lease's position.
func (l *lease) claimPage(s *pageScan) (c *store.Claim, more, flush bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.outdated() {
		return nil, true, false
	}
	f := &freshClaim{l: l, number: l.claims + 1, before: l.read, redo: s.redo != nil}
	if f.redo {
		f.page = *s.redo
	}
	c = &store.Claim{Lease: l.Lease, Kind: store.Fresh, Driver: f, Redelivery: f.redo}
	f.claim = c
	f.choose(s)
	if l.sampler.wanted && !f.redo {
		for i := 0; i < len(s.rows) && s.rows[i].pos <= s.end; i++ {
			f.seen = append(f.seen, s.rows[i].id)
		}
	}
	clear(s.rows)
	l.buf = s.rows
	f.page.From, f.page.To, f.page.N = s.after, s.end, len(c.Records)
	if f.redo {
		f.startRecovery()
	} else if len(c.Records)+len(f.delayed)+len(l.open) > 0 {
		// A page behind unsettled pages needs a number even if all its keys are blocked, because
		// they may not be blocked after a crash.
		l.page++
		f.page.Page = l.page
	}
	f.setSequences()
	c.More = s.more || len(l.redo) > 0
	if f.empty() && len(f.delayed) == 0 && !f.omits {
		return nil, c.More, l.skipEmpty(f)
	}
	l.addOpen(f)
	if f.empty() {
		return nil, c.More, l.open[0] == f
	}
	return c, c.More, false
}

// choose takes the events to send, and blocks the keys that exceed their share. The caller holds mu.
func (f *freshClaim) choose(s *pageScan) {
	l, c := f.l, f.claim
	c.Records = make([]outrider.Record, 0, s.records)
	f.events = make([]eventRef, 0, s.records)
	clear(s.perKey)
	for i := range s.rows {
		r := &s.rows[i]
		key := r.rec.Key
		switch {
		case key != "" && l.blocks(key, r.pos):
			if k := l.blocked[key]; k != nil {
				k.last = max(k.last, r.pos)
				l.drainable = l.drainable || !k.hasHead()
			}
		case l.omits(r):
			f.omits = true
		case s.exceedsShare(r):
			k := &blockedKey{key: key, lane: r.rec.Lane, at: r.pos - 1, last: r.pos, blockedIn: f.number, waitsFor: f.number}
			l.blocked[key], l.drainable = k, true
			f.overShare = append(f.overShare, k)
		case r.stripped: // its key was unblocked after the scan
			s.end, s.more = r.pos-1, true
			return
		case r.later:
			f.delayed = append(f.delayed, *r)
		default:
			c.Records = append(c.Records, r.rec)
			f.events = append(f.events, r.eventRef)
		}
	}
}

// startRecovery completes a claim that repeats a page or a part of it, and removes that part from
// the lease's redo list. The caller holds mu.
func (f *freshClaim) startRecovery() {
	l, c := f.l, f.claim
	c.Exclusive = f.page.Limit > 0
	c.Alone = f.page.Limit == 1 && len(c.Records) == 1
	f.page.Alone = c.Alone
	l.redo = slices.Clone(l.redo)
	if rest := &l.redo[0]; f.page.To >= rest.To {
		l.redo = l.redo[1:]
	} else if rest.From = f.page.To; rest.One <= f.page.To {
		rest.Starts = 0
	}
	if i := slices.IndexFunc(f.events, func(e eventRef) bool { return e.pos == f.page.One }); i >= 0 {
		c.Records[i].Starts = f.page.Starts
	} else {
		f.page.Starts = 0
	}
	if c.Alone {
		f.page.One = f.events[0].pos
	}
}

func (f *freshClaim) setSequences() {
	for i, e := range f.events {
		// A delayed event of a repeated page may not have been due the first time, so later events of
		// its key may have overtaken it.
		if rec := &f.claim.Records[i]; !f.redo || rec.AvailableAt.IsZero() {
			rec.Sequence = outrider.Sequence{Page: f.page.Page, Pos: e.pos}
		}
	}
	for _, k := range f.overShare {
		k.page = f.page.Page
	}
}

// addOpen appends a page to the unsettled ones. The caller holds mu.
func (l *lease) addOpen(f *freshClaim) {
	l.claims++
	l.read = max(l.read, f.page.To)
	l.open = append(l.open, f)
}

// maxUnsavedRows is the number of row IDs by which a lease advances without a write. The next owner
// reads them again.
const maxUnsavedRows = 10_000

// skipEmpty moves the lease past a page that has nothing to send or to record. It reports whether the
// position should be written. The caller holds mu.
func (l *lease) skipEmpty(f *freshClaim) bool {
	if f.page.To <= l.read {
		return false
	}
	switch n := len(l.open); {
	case n == 0:
		l.read, l.done = f.page.To, f.page.To
		return (l.done-l.saved)/l.db.log.positionsPerID() >= maxUnsavedRows
	case l.open[n-1].empty() && !l.open[n-1].redo && !f.redo:
		l.open[n-1].page.To, l.read = f.page.To, f.page.To
		l.open[n-1].seen = nil // it covers only a part of the page now
	default:
		l.addOpen(f)
	}
	return false
}

// flush settles the leading pages that have no records, and writes the lease's position.
func (l *lease) flush(ctx context.Context) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return err
	}
	return l.commit(ctx, store.CommitParams{Lease: l.Lease}, store.CommitParams{})
}

// Forget implements store.Session.
func (ses *session) Forget(c *store.Claim) {
	switch d := c.Driver.(type) {
	case *dueClaim:
		d.forget()
	case *freshClaim:
		d.forget()
	}
}

// forget moves the lease back to before a claim that has not been started.
func (f *freshClaim) forget() {
	l := f.l
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.open, f)
	if i < 0 || f.started {
		return
	}
	var redo []page
	for _, forgotten := range l.open[i:] {
		for _, k := range forgotten.overShare {
			if l.blocked[k.key] == k {
				delete(l.blocked, k.key)
			}
		}
		if forgotten.redo {
			p := forgotten.page
			p.Alone = false
			redo = append(redo, p)
		}
		// A key that became blocked after the claim must read these events itself.
		for key, pos := range forgotten.keys {
			if k := l.blocked[key]; k != nil {
				k.at = min(k.at, pos-1)
			}
		}
	}
	l.redo = append(redo, l.redo...)
	l.read = f.before
	l.open = l.open[:i]
}
