package relay

import (
	"slices"
	"testing"
)

func testProbePolicy() *probePolicy {
	return &probePolicy{keys: newKeyOrder(false), history: newFailureHistory(5)}
}

func TestProbesRotateAmongTypesAndAvoidHangs(t *testing.T) {
	p, cl := testProbePolicy(), startedClaim(1, "a", "a", "b", "c", "hangs")
	cl.record(3).Type = "rare"
	p.history.recordHang(cl.record(4).Row, true, 0)
	check := func(want ...int) {
		t.Helper()
		var got []int
		for _, ref := range p.candidates([]*activeClaim{cl}, 0) {
			got = append(got, ref.index)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("candidates %v, want %v", got, want)
		}
	}
	check(0, 2, 3)
	p.chosen(cl.record(0))
	check(3)
}

func TestMessagesThatSharedAHungCallGetEverySecondProbe(t *testing.T) {
	p, cl := testProbePolicy(), startedClaim(1, "new", "shared", "alone")
	p.history.recordHang(cl.record(1).Row, false, 0)
	p.history.recordHang(cl.record(2).Row, true, 0)
	for probe, want := range []int{0, 1, 0, 1} {
		got := p.candidates([]*activeClaim{cl}, 0)
		if len(got) != 1 || got[0].index != want {
			t.Fatalf("probe %d: candidates %v, want only record %d", probe, got, want)
		}
		p.chosen(cl.record(want))
	}
}

func TestLongOutageDefersMoreKeys(t *testing.T) {
	p, cl := testProbePolicy(), startedClaim(1, many(100, 100)...)
	p.candidates([]*activeClaim{cl}, 0)
	for !p.shouldDefer(cl, false, 0) && p.count < 100 {
		p.chosen(cl.record(0))
	}
	if want := deferPatience + 3; p.count != want { // the limit has doubled twice, to 128
		t.Errorf("100 keys were deferred after %d probes, want %d", p.count, want)
	}
	if p.shouldDefer(startedClaim(2, "a"), true, 0) {
		t.Error("deferred although other events can be claimed")
	}
}
