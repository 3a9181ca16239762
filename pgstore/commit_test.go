package pgstore_test

import (
	"errors"
	"testing"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

// After a release, the events of a claim are claimed again, so the old claim cannot settle them.
func TestClaimOfAnEarlierEpochIsRefused(t *testing.T) {
	s, db := open(t, pgstore.Config{})
	p := joined(t, s, 64)
	insert(t, db, "a", "a1")
	c := p.claim(store.ClaimParams{}, "a1")
	p.commit(nil, c)
	p.commit([]store.Settlement{settled(c, store.Waiting)})
	c = p.claim(store.ClaimParams{Kind: store.Due}, "a1")
	p.commit(nil, c)
	if _, err := p.Release(t.Context(), p.lease, 0); err != nil {
		t.Fatal(err)
	}
	p = joined(t, s, 64)
	err := p.Commit(t.Context(), store.CommitParams{Lease: p.lease, Settle: []store.Settlement{settled(c, store.Published)}})
	if !errors.Is(err, storekit.ErrForeignClaim) {
		t.Errorf("got %v, want ErrForeignClaim", err)
	}
	p.claim(store.ClaimParams{Kind: store.Due}, "a1")
}
