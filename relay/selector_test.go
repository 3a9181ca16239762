package relay

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/store"
)

func testSelector(t *testing.T, change func(*Destination)) *selector {
	t.Helper()
	r := testResolver(testDestination(t, memsink.Config{}, change))
	return &selector{dest: r.dest, keys: r.keys, late: r.late, history: r.history, resolver: r}
}

func (s *selector) mustFill(t *testing.T, cl *activeClaim, limit, keyRun int, want ...int32) {
	t.Helper()
	c := &call{claim: cl}
	if s.fill(c, limit, keyRun, [sendKinds]int{limit, limit, limit}, 1); !slices.Equal(c.indexes, want) {
		t.Errorf("the call has records %v, want %v", c.indexes, want)
	}
}

func TestSelectorAppliesLimits(t *testing.T) {
	s, cl := testSelector(t, nil), startedClaim(1, "a", "a", "a", "paused", "", "", "", "b")
	s.keys.pause("paused", 1)
	s.mustFill(t, cl, 5, 2, 0, 1, 4, 5, 6)
	s.mustFill(t, cl, 5, 0, 2, 7)
}

func TestSelectorIsolatesAMessageThatHung(t *testing.T) {
	s, cl := testSelector(t, nil), startedClaim(1, "a", "hangs", "b")
	s.history.recordHang(cl.record(1).Row, false, 0)
	for i := range int32(3) {
		s.mustFill(t, cl, 10, 0, i)
	}
}

func TestSelectorResolvesWhatItDoesNotSend(t *testing.T) {
	s := testSelector(t, func(d *Destination) { d.Match = func(r *outrider.Record) bool { return r.Key != "skipped" } })
	cl := startedClaim(1, "skipped", "poison", "poison", "a")
	cl.record(1).Starts = s.dest.relay.cfg.MaxStarts
	s.mustFill(t, cl, 10, 0, 3)
	for i, want := range []store.State{store.Published, store.Failed, store.Pending} {
		if got := cl.outcomes[i].State; got != want {
			t.Errorf("record %d is %v, want %v", i, got, want)
		}
	}
}
