package relay

import (
	"testing"

	"github.com/outrider-dev/outrider/memsink"
)

// testSlowPolicy returns a policy with one call for the given keys, which began at time 1.
func testSlowPolicy(t *testing.T, keys ...string) (*slowPolicy, *call) {
	t.Helper()
	r := testResolver(testDestination(t, memsink.Config{NoOrderInFlight: true}, nil))
	p := &slowPolicy{dest: r.dest, claims: &claimQueue{}, keys: r.keys, calls: newDispatcher(r.dest, newWaker()), resolver: r}
	p.pace = &pace{dest: p.dest, claims: p.claims, calls: p.calls}
	c, _ := p.calls.openCall(startedClaim(1, keys...), 1)
	return p, c
}

func TestSlowMessagesAreDetachedAfterSlowAfter(t *testing.T) {
	p, c := testSlowPolicy(t, "a", "a", "b")
	slowAt := 1 + p.dest.SlowAfter
	if p.moveCallsToBackground(2) != slowAt || p.detachSlow(c.claim, 2) != slowAt || c.background || c.claim.settleable() {
		t.Fatal("acted before SlowAfter")
	}
	if p.moveCallsToBackground(slowAt); c.blocksNext() || !p.keys.isPaused("a") {
		t.Error("the next call waits, or could overtake this one")
	}
	p.detachSlow(c.claim, slowAt)
	c.claim.mustHaveStates(t, recDetached, recReturnedInFlight, recDetached)
}

func TestManySlowMessagesAreDetachedOnlyIfOthersAreDelivered(t *testing.T) {
	p, c := testSlowPolicy(t, many(40, 40)...)
	now := 1 + 3*p.dest.SlowAfter
	if p.detachSlow(c.claim, now); c.claim.settleable() {
		t.Fatal("detached 40 messages during a probable outage")
	}
	p.dest.availability.observe(&call{}, tally{delivered: 1}, now)
	if p.detachSlow(c.claim, now); c.claim.detached != 40 {
		t.Errorf("detached %d messages, want 40", c.claim.detached)
	}
}
