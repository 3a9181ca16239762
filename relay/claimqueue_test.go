package relay

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/store"
)

func (q *claimQueue) addAt(stage claimStage, kind store.Kind, seq int64) *activeClaim {
	cl := q.add(storeClaim(kind, seq, "a"), seq, share{})
	cl.stage = stage
	return cl
}

func TestFreshClaimsAreSettledInOrder(t *testing.T) {
	q := &claimQueue{limit: 3}
	first, second := q.addAt(stageStarted, store.Fresh, 1), q.addAt(stageStarted, store.Fresh, 2)
	third := q.addAt(stageFetched, store.Fresh, 3)
	plan := func() *commit {
		c := &commit{}
		q.addSettlements(c)
		q.addStarts(c, func(*activeClaim, *commit) bool { return true })
		return c
	}
	second.markPublished(0, "")
	if c := plan(); len(c.first)+len(c.starts) != 0 {
		t.Fatalf("settles %d and starts %d claims while the first is open", len(c.first), len(c.starts))
	}
	first.markPublished(0, "")
	if c := plan(); !slices.Equal(c.first, []*activeClaim{first, second}) || !slices.Equal(c.starts, []*activeClaim{third}) {
		t.Errorf("settles %d and starts %d claims", len(c.first), len(c.starts))
	}
}

func TestClaimIsPrefetchedOnlyUnderABacklog(t *testing.T) {
	q := &claimQueue{limit: 3}
	q.addAt(stageStarted, store.Fresh, 1)
	last := q.addAt(stageStarted, store.Fresh, 2)
	if q.hasFreshRoom() {
		t.Error("prefetches without a backlog")
	}
	if last.claim.More = true; !q.hasFreshRoom() {
		t.Error("does not prefetch under a backlog")
	}
}

// In an outage, a prefetched claim would hide newer events from the next probe.
func TestFinishedClaimMakesNoRoomUntilItCanBeSettled(t *testing.T) {
	q := &claimQueue{limit: 3}
	first, second := q.addAt(stageStarted, store.Fresh, 1), q.addAt(stageStarted, store.Fresh, 2)
	second.markFiltered(0)
	if q.hasFreshRoom() {
		t.Error("fetches a claim that cannot start")
	}
	first.markPublished(0, "")
	if !q.hasFreshRoom() {
		t.Error("waits for the settlement")
	}
}

func TestClaimKindsTakeTurnsAndSkipStalledClaims(t *testing.T) {
	q := &claimQueue{limit: 3}
	fresh, due := q.addAt(stageStarted, store.Fresh, 1), q.addAt(stageStarted, store.Due, 2)
	check := func(when string, wantFirst, wantSecond *activeClaim) {
		t.Helper()
		if first, second := q.nextToSend(); first != wantFirst || second != wantSecond {
			t.Errorf("%s: wrong claims", when)
		}
	}
	check("at first", fresh, due)
	q.sent(fresh)
	check("after a Fresh call", due, fresh)
	q.stall(due)
	check("stalled", nil, fresh)
	q.retryStalled()
	check("retried", due, fresh)
}

func TestStoppingKeepsThePredecessorsOfClaimsWithProgress(t *testing.T) {
	q := &claimQueue{limit: 4}
	q.addAt(stageStarted, store.Fresh, 1)
	q.addAt(stageStarted, store.Fresh, 2).markPublished(0, "")
	last := q.addAt(stageStarted, store.Fresh, 3)
	if removed := q.removeRecoverable(false); len(removed) != 0 {
		t.Errorf("removed %d claims, whose unsent records would count as possibly delivered", len(removed))
	}
	for i := range last.state {
		last.setState(i, recInFlight)
	}
	if removed := q.removeRecoverable(true); len(removed) != 0 {
		t.Errorf("removed %d claims although a later one can be settled", len(removed))
	}
	if removed := q.removeRecoverable(false); !slices.Equal(removed, []*activeClaim{last}) || len(q.fresh) != 2 {
		t.Errorf("removed %d claims and kept %d", len(removed), len(q.fresh))
	}
}
