package pgstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Claim implements store.Session.
func (ses *session) Claim(ctx context.Context, p store.ClaimParams) (_ *store.Claim, err error) {
	defer ses.db.explain(&err)
	l, err := ses.leaseFor(ctx, p)
	if err != nil {
		return nil, err
	}
	claim := l.claimFresh
	if p.Kind == store.Due {
		claim = l.claimDue
	}
	for range maxReads {
		c, err := claim(ctx, p)
		if !errors.Is(err, errReadAgain) {
			return c, err
		}
	}
	return nil, errReadAgain
}

// leaseFor returns the lease of a claim, ready to be read.
func (ses *session) leaseFor(ctx context.Context, p store.ClaimParams) (*lease, error) {
	l := ses.leases.Get(p.Lease)
	if l == nil {
		return nil, store.ErrFenced
	}
	if p.MaxRecords <= 0 || p.MaxBytes <= 0 {
		return nil, fmt.Errorf("pgstore: ClaimParams.MaxRecords and MaxBytes are required")
	}
	return l, l.resolveMove(ctx)
}

// Forget implements store.Session.
func (ses *session) Forget(c *store.Claim) {
	switch d := c.Driver.(type) {
	case *dueClaim:
		d.forget()
	case *freshClaim:
		d.l.mu.Lock()
		defer d.l.mu.Unlock()
		d.l.forget(d)
	}
}

// maxEmptyReads limits how often one call of Claim reads on after it found nothing to send.
const maxEmptyReads = 16

// claimFresh claims the next page that has something to send, and settles the pages before it.
func (l *lease) claimFresh(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	for range maxEmptyReads {
		c, err := l.claimNextPage(ctx, p)
		if err != nil {
			return nil, err
		}
		if len(c.Records) > 0 || c.Driver == nil {
			return l.addHints(c, p), nil
		}
		if err := l.flush(ctx, l.claims.firstIsEmpty); err != nil {
			return nil, err
		}
	}
	return l.addHints(&store.Claim{Lease: l.Lease, More: true}, p), nil
}

// addHints tells the relay and the poller what should follow a Fresh claim.
func (l *lease) addHints(c *store.Claim, p store.ClaimParams) *store.Claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys.drainable {
		c.NextDue, l.keys.drainable = dueNow, false
	}
	c.Steady = !c.More && !c.Waits && l.steady(p.MaxExceptions)
	if len(c.Records) == 0 {
		l.log.exhausted.Store(true)
	}
	return c
}

// claimNextPage reads one page. If there is none, the claim has no Driver.
func (l *lease) claimNextPage(ctx context.Context, p store.ClaimParams) (*store.Claim, error) {
	p.Lease = l.Lease // with the current lanes
	s, full, err := l.nextScan(ctx, p)
	if s == nil {
		return &store.Claim{Lease: l.Lease, Waits: true, AtLimit: full}, err
	}
	if s.atMergeStop() {
		return &store.Claim{Lease: l.Lease}, nil
	}
	if err := s.run(ctx); err != nil {
		return nil, fmt.Errorf("pgstore: read lease %d: %w", l.ID, err)
	}
	defer l.log.recycle(s.found)
	if s.emptyUntil != nil {
		l.mu.Lock()
		save := l.skipEmpty(s.from.base, *s.emptyUntil)
		l.mu.Unlock()
		if save {
			err = l.flush(ctx, nil)
		}
		return &store.Claim{Lease: l.Lease}, err
	}
	if err := l.log.fetchLarge(ctx, s.found.rows); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := l.claimPage(s)
	if err != nil {
		return nil, err
	}
	f.l = l
	return f.claim, nil
}

// nextScan returns the next read, or nil if it must wait for a settlement. full reports the limit of delivery state rows.
func (l *lease) nextScan(ctx context.Context, p store.ClaimParams) (_ *pageScan, full bool, _ error) {
	// An empty page remains open if it was read during a commit.
	l.mu.Lock()
	unflushed := l.claims.firstIsEmpty()
	l.mu.Unlock()
	if unflushed {
		if err := l.flush(ctx, l.claims.firstIsEmpty); err != nil {
			return nil, false, err
		}
	}
	if full, err := l.full(ctx, p.MaxExceptions); full || err != nil {
		return nil, full, err
	}

	l.mu.Lock()
	s := l.newScan(p)
	var wait, manyRejoined bool
	if len(l.claims.redo) > 0 {
		s.redo, s.page = true, l.claims.redo[0]
		wait = l.claims.busy() && s.page.Limit > 0 // one crash-recovery batch at a time
	} else if wait = l.claims.exclusive() || l.keys.rejoin(&l.pos, &l.claims); !wait {
		s.stop = l.pos.mergeStop()
		wait, manyRejoined = l.keys.full(p.MaxExceptions, l.pos.done), len(l.keys.rejoined) >= skippedPerQuery
	}
	l.mu.Unlock()

	if manyRejoined { // each poll for due events reads their rows, and an idle lease has no other commit
		if err := l.flush(ctx, nil); err != nil {
			return nil, false, err
		}
	}
	if wait {
		return nil, false, nil
	}
	return s, false, nil
}

// newScan returns a scan from the read position. The caller holds mu.
func (l *lease) newScan(p store.ClaimParams) *pageScan {
	return &pageScan{pageScanner: &l.scanner, params: p, from: l.pos.read, rewinds: l.claims.rewinds}
}

// countEvery is the interval at which a full lease checks whether operators have resolved its rows.
const countEvery = time.Second

// full reports whether the lease has reached its limit of delivery state rows.
func (l *lease) full(ctx context.Context, limit int) (bool, error) {
	l.mu.Lock()
	n, since := len(l.rows.waiting), time.Since(l.rows.counted)
	l.mu.Unlock()
	if limit == 0 || n < limit {
		return false, nil
	}
	if since < countEvery {
		return true, nil
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return true, err
	}
	found, err := queryRowLanes(ctx, l.db.pool, waitingSQL, mask(l.Lanes), l.Destination, limit)
	if err != nil {
		return true, fmt.Errorf("pgstore: count waiting events of lease %d: %w", l.ID, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rows.counted = time.Now() //nolint:forbidigo // an interval in this process
	if len(found) >= limit {
		return true, nil // there may be more of them
	}
	l.rows.waiting = found
	return false, nil
}
