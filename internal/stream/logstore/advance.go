package logstore

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/store"
)

var _ store.StreamSession = termSession{}

// Advance implements store.StreamSession for MySQL. The lease runs the sequencer's poll itself, and
// commits the new positions together with its claim of them.
func (s termSession) Advance(ctx context.Context, p store.ClaimParams, settle []store.Settlement) (c *store.Claim, err error) {
	err = s.UnderLease(ctx, p.Lease, func(ctx context.Context) (err error) {
		l := s.leases.Get(p.Lease)
		if l == nil {
			return store.ErrFenced
		}
		if c, err = l.pollAndClaim(ctx, p, store.CommitParams{Lease: p.Lease, Settle: settle}); c != nil {
			l.addHints(c, p)
		}
		return err
	})
	return c, err
}

// LeasePolls reports whether the relay's only lease expects to use Advance. While events arrive
// steadily, the watcher then leaves the polls to it.
func (s *Store) LeasePolls() bool { return s.leasePolls.Load() }

// steady reports whether the lease is the relay's only reader, and can claim any new event. The caller holds mu.
func (l *lease) steady(p store.ClaimParams) bool {
	return l.db.prefetchLog() != nil && l.Lanes == store.AllLanes && len(l.ses.params.Destinations) == 1 &&
		len(l.redo)+len(l.blocked)+len(l.rejoined) == 0 && !l.exclusive() && !l.unresolved &&
		(p.MaxExceptions == 0 || len(l.waiting) < p.MaxExceptions)
}

// pollAndClaim returns nil if events have got positions without it.
func (l *lease) pollAndClaim(ctx context.Context, p store.ClaimParams, settle store.CommitParams) (*store.Claim, error) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return nil, err
	}
	log := l.db.prefetchLog()
	l.mu.Lock()
	steady, read := log != nil && l.steady(p), l.read
	l.mu.Unlock()
	if !steady || log.order.View().End != read || log.order.View().ManyGaps() {
		return nil, nil
	}
	poll := &claimingPoll{prefetch: prefetch{log: log}, l: l, params: p, settle: settle}
	progress, err := log.order.PollWith(ctx, poll)
	more := progress.More && !log.order.Watched()
	switch {
	case poll.claim != nil: // an error is that of the periodic work, and the next poll repeats its checks
		poll.claim.More = more || len(poll.rows) >= myorder.MaxPrefetch/2
		return poll.claim, nil
	case err != nil && l.unresolved:
		return nil, err
	case err != nil:
		return nil, l.db.errorf("read lease %d: %w", l.ID, err)
	case progress.End != read:
		return nil, nil
	case len(settle.Settle) > 0:
		if err := l.commit(ctx, settle, settle); err != nil {
			return nil, err
		}
	}
	return &store.Claim{Lease: l.Lease, Kind: store.Fresh, More: more}, nil
}

// claimingPoll implements myorder.Committer. Its caller holds the lease's writing.
type claimingPoll struct {
	prefetch
	l      *lease
	params store.ClaimParams
	settle store.CommitParams
	claim  *store.Claim // set once it has started
}

func (p *claimingPoll) Commit(ctx context.Context, after, upTo int64, update myorder.Statement) (bool, error) {
	l, f := p.l, p.claimAll(after, upTo)
	if f == nil {
		return false, nil
	}
	start := p.settle
	start.Start = []*store.Claim{f.claim}
	err := l.commitWith(ctx, start, p.settle, &update)
	if err == nil {
		p.claim = f.claim
		return true, nil
	}
	f.forget() // other events can get its positions
	if w := l.writes.Pending(); w != nil {
		settled := w.Apply
		l.unresolved, w.Apply = true, func() {
			settled()
			l.mu.Lock()
			defer l.mu.Unlock()
			l.redo = []page{f.page}
		}
	}
	if errors.Is(err, store.ErrFenced) { // or another relay has changed the order; separate commits show which
		return false, nil
	}
	return false, err
}

// claimAll returns nil unless one claim can send all events of the poll, without another query.
func (p *claimingPoll) claimAll(after, upTo int64) *freshClaim {
	s, rows := p.l.nextScan(p.params), p.keep(after, upTo).rows
	if s == nil || s.after != after || s.upTo < upTo || len(rows) == 0 {
		return nil
	}
	for _, r := range rows {
		if r.later || r.large || p.l.omits(&r) || !s.add(new(r.clone())) {
			return nil
		}
	}
	if s.records < len(rows) { // a key has exceeded its share
		return nil
	}
	c, _, _ := p.l.claimPage(s)
	f, _ := c.Driver.(*freshClaim)
	return f
}
