package relay

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func TestLateAckCountsOnlyInOrder(t *testing.T) {
	a, cl := newLateAcks(), startedClaim(1, "a", "a", "a", "b")
	delivered := &sink.Result{Status: sink.Delivered}
	a.record(cl, 0, delivered, true)
	a.record(cl, 2, delivered, true)
	a.record(cl, 3, delivered, false)
	a.record(cl, 1, &sink.Result{Status: sink.Unknown}, true) // invalidates record 2
	for i, want := range []bool{true, false, false, false} {
		if got := a.apply(cl, i); got != want || !a.mayHaveArrived(cl.record(i).Row) {
			t.Errorf("record %d: applied %v, want %v and a redelivery mark", i, got, want)
		}
	}
	if !a.pending() {
		t.Error("nothing is pending before the settlement")
	}
	if a.settled(cl, cl.outcomes); a.pending() {
		t.Error("still pending after the settlement")
	}
	if a.resume(0); a.mayHaveArrived(cl.record(1).Row) {
		t.Error("a record of a released lane is remembered")
	}
}

func TestReconciliationEnds(t *testing.T) {
	a := newLateAcks()
	check := func(now time.Duration, wantStep reconcileStep, wantKind store.Kind) {
		t.Helper()
		if step, kind := a.nextStep(now, 10); step != wantStep || kind != wantKind {
			t.Fatalf("got step %d, kind %d, want %d, %d; state %+v", step, kind, wantStep, wantKind, a.search)
		}
	}
	check(1, reconcileFetch, store.Due)
	check(1, reconcileWait, store.Due)
	a.fetched(true)
	for range maxReconcilePages {
		check(1, reconcileFetch, store.Due)
	}
	check(1, reconcileWait, store.Due)
	for range reconcileRetries {
		check(10, reconcileFetch, store.Due)
	}
	check(10, reconcileFetch, store.Fresh)
	check(10, reconcileDone, store.Fresh)
}
