package relay

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func TestBlockReturnsLaterRecordsOfItsKey(t *testing.T) {
	o, first, second := newKeyOrder(false), startedClaim(1, "a", "a", "a", "b", ""), startedClaim(2, "a", "b", "")
	second.markPublished(0, "") // skipped by Match while its predecessor was in flight
	o.block(first, 1)
	o.block(first, 4)
	o.returnBlocked([]*activeClaim{first, second})
	first.mustHaveStates(t, recUnsent, recUnsent, recReturned, recUnsent, recUnsent)
	second.mustHaveStates(t, recReturned, recUnsent, recUnsent)
}

func TestDueRecordWithoutSequenceBlocksNothing(t *testing.T) {
	for _, sequenced := range []bool{true, false} {
		o, cl := newKeyOrder(sequenced), startedClaim(1, "a", "a")
		cl.claim.Kind = store.Due
		if o.block(cl, 0); o.isBlocked(cl, 1) == sequenced {
			t.Errorf("store with sequences: %v; blocked: %v", sequenced, sequenced)
		}
	}
}

func TestKeyIsPausedWhileItHasMessagesInFlight(t *testing.T) {
	o, cl := newKeyOrder(false), startedClaim(1, "a", "a", "a", "b")
	o.pauseAfterFailure(cl, 1, 5)
	if o.followsFailure(cl, 0) || o.followsFailure(cl, 1) || !o.followsFailure(cl, 2) {
		t.Error("wrong records follow the failure")
	}
	o.resumeIdle(slices.Values([]string{"a"}))
	if o.admit(cl, 0) || !o.admit(cl, 3) {
		t.Error("wrong keys are paused")
	}
	o.resumeIdle(slices.Values([]string{"b"}))
	if !o.admit(cl, 0) || !o.idle() {
		t.Error("the key was not resumed")
	}
}
