package relay

import (
	"slices"
	"testing"
)

func testProbePolicy() *probePolicy {
	return &probePolicy{history: newFailureHistory(5)}
}

func refs(cl *activeClaim, indexes ...int) (out []recordRef) {
	for _, i := range indexes {
		out = append(out, recordRef{claim: cl, index: i})
	}
	return out
}

func TestProbesRotateAmongTypesAndAvoidHangs(t *testing.T) {
	p, cl := testProbePolicy(), startedClaim(1, "a", "a", "b", "c", "hangs")
	cl.record(3).Type = "rare"
	p.history.recordHang(cl.record(4).Row, true, 0)
	check := func(want ...int) {
		t.Helper()
		var got []int
		p.rotationNext = true
		for _, ref := range p.candidates(refs(cl, 0, 2, 3, 4), permit{}, 0) {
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
		got := p.candidates(refs(cl, 0, 1, 2), permit{}, 0)
		if len(got) != 1 || got[0].index != want {
			t.Fatalf("probe %d: candidates %v, want only record %d", probe, got, want)
		}
		p.chosen(cl.record(want))
	}
}

func TestEverySecondProbeIsTheNewestEvent(t *testing.T) {
	p, cl := testProbePolicy(), startedClaim(1, "rare", "older", "newest")
	cl.record(0).Type = "rare"
	for probe, want := range []int{2, 0, 2, 0} {
		if got := p.candidates(refs(cl, 0, 1, 2), permit{}, 0)[0].index; got != want {
			t.Fatalf("probe %d is record %d, want %d", probe, got, want)
		}
		p.chosen(cl.record(want))
	}
}
