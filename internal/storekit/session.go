package storekit

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/store"
)

// TermSession confines a session to the server on which it joined. Its leases, claims and caches
// describe that server: on another one, the same row IDs, positions and epochs can mean other things.
//
// After the term has ended, all calls fail, and Renew returns store.ErrFenced. The relay then joins
// again and reads its leases from the new server. Leave is not confined, so that it can release them.
type TermSession struct {
	Term    *dbserver.Term
	Session interface {
		store.Session
		store.Merger
	}
	// Drop removes the state of a lease that was fenced. After a restore, the session can still be
	// its owner, and then acquires it again.
	Drop func(store.Lease)
}

// Renew implements store.Session.
func (s TermSession) Renew(ctx context.Context, leases []store.Lease) (r store.Renewal, err error) {
	err = s.Term.Run(ctx, func(ctx context.Context) error {
		r, err = s.Session.Renew(ctx, leases)
		return err
	})
	if s.Term.Ended() {
		return store.Renewal{}, fmt.Errorf("%w: %w", dbserver.ErrChanged, store.ErrFenced)
	}
	return r, err
}

// Acquire implements store.Session.
func (s TermSession) Acquire(ctx context.Context, p store.AcquireParams) (leases []store.Lease, err error) {
	err = s.Term.Run(ctx, func(ctx context.Context) error {
		leases, err = s.Session.Acquire(ctx, p)
		return err
	})
	return leases, err
}

// Release implements store.Session.
func (s TermSession) Release(ctx context.Context, l store.Lease, keep store.LaneSet) (kept store.Lease, err error) {
	err = s.UnderLease(ctx, l, func(ctx context.Context) error {
		kept, err = s.Session.Release(ctx, l, keep)
		return err
	})
	if err != nil && s.Term.Ended() {
		return store.Lease{}, store.ErrFenced // Leave releases it
	}
	return kept, err
}

// Merge implements store.Merger.
func (s TermSession) Merge(ctx context.Context, a, b store.Lease) (merged store.Lease, ok bool, err error) {
	err = s.Term.Run(ctx, func(ctx context.Context) error {
		merged, ok, err = s.Session.Merge(ctx, a, b)
		return err
	})
	return merged, ok, err
}

// Claim implements store.Session.
func (s TermSession) Claim(ctx context.Context, p store.ClaimParams) (c *store.Claim, err error) {
	err = s.UnderLease(ctx, p.Lease, func(ctx context.Context) error {
		c, err = s.Session.Claim(ctx, p)
		return err
	})
	return c, err
}

// Commit implements store.Session.
func (s TermSession) Commit(ctx context.Context, p store.CommitParams) error {
	return s.UnderLease(ctx, p.Lease, func(ctx context.Context) error { return s.Session.Commit(ctx, p) })
}

// UnderLease runs a further call of the session within the term.
func (s TermSession) UnderLease(ctx context.Context, l store.Lease, f func(context.Context) error) error {
	err := s.Term.Run(ctx, f)
	if errors.Is(err, store.ErrFenced) {
		s.Drop(l)
	}
	return err
}
