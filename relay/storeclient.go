package relay

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// storeClient runs a worker's store calls in the background and sends the results to its mailbox.
type storeClient struct {
	relay   *Relay
	dest    *destination
	session store.Session
	mailbox *mailbox

	fetcher, committer callRunner

	commitFailing atomic.Bool // the worker sends nothing while results cannot be recorded
}

// close lets the goroutines exit when their calls have returned.
func (s *storeClient) close() {
	s.fetcher.close()
	s.committer.close()
}

func (s *storeClient) startFetch(ctx context.Context, f *fetch, lease store.Lease) {
	cfg := &s.relay.cfg
	params := store.ClaimParams{
		Lease: lease, Kind: f.kind,
		MaxRecords: f.share.records, MaxBytes: f.share.bytes, KeyShare: f.keyShare,
		MaxExceptions: cfg.MaxExceptions, OrderSkip: s.dest.Order == Skip, Tentative: f.tentative,
	}
	began := s.relay.now()
	callCtx, cancel := context.WithTimeout(ctx, cfg.LeaseTTL)
	f.began, f.cancel = began, cancel
	s.fetcher.run(&s.relay.storeCalls, func() {
		if f.commit == nil {
			f.claim, f.err = s.session.Claim(callCtx, params)
		} else {
			s.advance(ctx, callCtx, f, params)
			f.commit.took = s.relay.now() - began
		}
		f.timedOut = errors.Is(callCtx.Err(), context.DeadlineExceeded)
		cancel()
		f.took = s.relay.now() - began
		if !s.mailbox.sendFetch(f) {
			s.dest.budget.release(f.share)
		}
	})
}

// advance runs a fetch and its commit, in one call if the store can. The fetch ends with fetchCtx.
func (s *storeClient) advance(ctx, fetchCtx context.Context, f *fetch, params store.ClaimParams) {
	c := f.commit
	if advancer, ok := s.session.(store.StreamSession); ok {
		f.claim, f.err = advancer.Advance(fetchCtx, params, c.params.Settle)
		if f.started = f.err == nil && f.claim != nil; f.started {
			return
		}
	}
	if f.err == nil {
		f.claim, f.err = s.session.Claim(fetchCtx, params)
	}
	rest := c.params
	if f.started = f.err == nil && f.claim.Steady && len(f.claim.Records) > 0; f.started {
		rest.Start = []*store.Claim{f.claim}
	}
	if errors.Is(f.err, store.ErrFenced) {
		c.err = f.err
	} else if len(rest.Settle) > 0 || f.started {
		c.stale, c.err = s.commitOrSettle(ctx, rest)
	}
}

// startCommit first publishes the commit's dead letters, under sendCtx.
func (s *storeClient) startCommit(ctx, sendCtx context.Context, c *commit) {
	s.committer.run(&s.relay.storeCalls, func() {
		if s.dest.DeadLetters != nil {
			s.dest.deadLetters.publish(sendCtx, c.params.Settle)
		}
		began := s.relay.now()
		c.stale, c.err = s.commitOrSettle(ctx, c.params)
		c.took = s.relay.now() - began
		s.mailbox.sendCommit(c)
	})
}

// commitOrSettle commits only the settlements if the store refuses the starts as stale.
func (s *storeClient) commitOrSettle(ctx context.Context, params store.CommitParams) (stale bool, err error) {
	if err := s.commit(ctx, params); !errors.Is(err, store.ErrStaleClaim) {
		return false, err
	}
	if params.Start = nil; len(params.Settle)+len(params.Unsent) > 0 {
		err = s.commit(ctx, params)
	}
	return true, err
}

// commit retries until the store accepts, refuses or fences the commit, or ctx ends. The parameters
// never change, so the store can recognize the repetition of an ambiguous commit. Each timeout
// doubles the next one, so that a commit of any size finishes on a slow database.
func (s *storeClient) commit(ctx context.Context, params store.CommitParams) error {
	timeout := s.relay.cfg.LeaseTTL
	for attempt := 0; ; attempt++ {
		callCtx, cancel := context.WithTimeout(ctx, timeout)
		err := s.session.Commit(callCtx, params)
		if callCtx.Err() != nil {
			timeout *= 2
		}
		cancel()
		answered := err == nil || errors.Is(err, store.ErrStaleClaim)
		if answered || errors.Is(err, store.ErrFenced) || ctx.Err() != nil {
			if s.commitFailing.Swap(false) && answered {
				s.relay.storeError(s.dest.Name, "settle", nil)
			}
			return err
		}
		s.commitFailing.Store(true)
		s.relay.storeError(s.dest.Name, "settle", err)
		sleep(ctx, s.relay.cfg.random.Jitter(doubled(20*time.Millisecond, 5*time.Second, attempt)))
	}
}

// callRunner runs one call at a time on a long-lived goroutine. A new goroutine for each call
// would grow its stack several times in the database driver.
type callRunner struct{ calls chan func() }

// run does not block, provided that the previous call has begun.
func (r *callRunner) run(running *sync.WaitGroup, call func()) {
	if r.calls == nil {
		r.calls = make(chan func(), 1)
		running.Go(func() {
			for call := range r.calls {
				call()
			}
		})
	}
	r.calls <- call
}

func (r *callRunner) close() {
	if r.calls != nil {
		close(r.calls)
	}
}
