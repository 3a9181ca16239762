package delivery

import (
	"maps"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

func claimedRows(t *tracker) []mapping.SortKey { return slices.Sorted(maps.Keys(t.claims.rows)) }

func TestForgetUndoesLaterFreshClaims(t *testing.T) {
	t.Parallel()
	tr := newTracker()
	started, second := openClaim(tr, store.Fresh, "a1"), openClaim(tr, store.Fresh, "b1")
	due, third := openClaim(tr, store.Due, "c1"), openClaim(tr, store.Fresh, "d1")
	started.started, third.marked = true, true
	queue(tr.bursts, "d", "d2")

	tr.forget(started)
	expectKeys(t, "after forgetting a started claim", claimedRows(tr), "a1", "b1", "c1", "d1")
	tr.forget(second)
	tr.forget(third)
	expectKeys(t, "after forgetting a Fresh claim", claimedRows(tr), "a1", "c1")
	if tr.bursts.hasRows() {
		t.Error("a burst would overtake a forgotten row")
	}
	if got := tr.forgottenClaims(); !slices.Equal(got, []*claim{third}) {
		t.Errorf("%d claims wait to be unmarked, want only the marked one", len(got))
	}
	tr.forget(due)
	expectKeys(t, "after forgetting a Due claim", claimedRows(tr), "a1")
}

func TestTrackerRemembersCommitsDuringARead(t *testing.T) {
	t.Parallel()
	tr := newTracker()
	openClaim(tr, store.Fresh, "a1")
	end := tr.beginRead()
	tr.pauseKey("a")
	tr.releaseRow("a1")
	if !tr.unavailable("a1") || !tr.recent.paused["a"] {
		t.Error("a read that began before the commit can claim the row or its key")
	}
	end()
	defer tr.beginRead()()
	if tr.unavailable("a1") || tr.recent.paused["a"] || tr.claims.paused["a"] {
		t.Error("a read that began after the commit cannot claim the row")
	}
}

func TestBurstEndsWithItsLastClaimedRow(t *testing.T) {
	t.Parallel()
	tr := newTracker()
	openClaim(tr, store.Due, "a1", "a2", "b1")
	queue(tr.bursts, "a")
	queue(tr.bursts, "b", "b2")
	tr.releaseRow("b1")
	if tr.releaseRow("a1"); len(tr.bursts) != 2 {
		t.Error("a burst ended while its key had a claimed or queued row")
	}
	if tr.releaseRow("a2"); tr.bursts["a"] != nil {
		t.Error("an empty burst outlives the last claimed row of its key")
	}
}

func TestDroppedRowsLeaveTheClaim(t *testing.T) {
	t.Parallel()
	tr := newTracker()
	c := openClaim(tr, store.Fresh, "a1", "a2", "b1")
	tr.dropRows(c, map[mapping.SortKey]bool{"a2": true})
	expectKeys(t, "claimed rows", claimedRows(tr), "a1", "b1")
	if len(c.Records) != 2 || c.Records[1].Row != "b1" || c.rows[1].Key != "b1" || !tr.claims.paused["a"] {
		t.Errorf("records are %+v and paused keys are %v", c.Records, tr.claims.paused)
	}
	if tr.dropRows(c, setOf(claimedRows(tr))); !c.settled || !tr.idle() {
		t.Error("a claim without rows is still open")
	}
}
