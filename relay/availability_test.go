package relay

import (
	"errors"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
)

// testDestination returns a destination with default settings, except for change.
func testDestination(t *testing.T, caps memsink.Config, change func(*Destination)) *destination {
	t.Helper()
	d := Destination{Name: "out", Sink: memsink.New(caps)}
	if change != nil {
		change(&d)
	}
	r, err := New(Config{Store: newMemStore(), random: backoff.NewSource(testkit.JitterSeed(t)), Gate: NewGate(), Logger: (&lineCounter{}).logger(), Destinations: []Destination{d}})
	if err != nil {
		t.Fatal(err)
	}
	return r.dests[0]
}

func TestRuleBreakerShieldsTheDestinationBreaker(t *testing.T) {
	a := testDestination(t, memsink.Config{}, func(d *Destination) {
		d.Breakers = []BreakerRule{{Name: "pay", Match: func(r *outrider.Record) bool { return r.Key == "pay" }}}
	}).availability
	cl, unreachable := startedClaim(1, "pay", "other"), answer(sink.NotSent, sink.ClassUnreachable)
	fail := func(i int32) assessment {
		c := &call{claim: cl, indexes: []int32{i}, results: []sink.Result{unreachable}}
		return a.observe(c, a.tallyResults(c, []int{0}, false, 1), 1)
	}
	if fail(0).down {
		t.Error("a matching event opened the destination's breaker")
	}
	if delay, _, cause := a.admitRecord(cl.record(0), 2); delay == 0 || !errors.Is(cause, errDeferred) {
		t.Errorf("a matching event has delay %v and cause %v", delay, cause)
	}
	if delay, _, _ := a.admitRecord(cl.record(1), 2); delay != 0 {
		t.Errorf("another event has delay %v", delay)
	}
	if delay, probe, _ := a.admitRecord(cl.record(0), time.Second); delay != 0 || !probe {
		t.Error("no probe after the backoff")
	}
	if !fail(1).down || !a.outage().onlyProbing {
		t.Error("another event did not open the destination's breaker")
	}
}

func TestHungCallsSuspendSending(t *testing.T) {
	a := testDestination(t, memsink.Config{}, nil).availability
	accepts := func(now time.Duration) bool {
		ok, _ := a.acceptsCalls(now)
		return ok
	}
	for range maxHungStreak {
		if !accepts(1) {
			t.Fatal("suspended below the limit")
		}
		a.callHung(&call{}, 1)
	}
	if accepts(2) || !accepts(1+a.hungPause) {
		t.Error("not suspended, or not for hungPause")
	}
	if a.observe(&call{}, tally{delivered: 1}, 2); !accepts(2) {
		t.Error("still suspended after a delivery")
	}
	if a.blameHangs(maxMessageHangs) || !a.blameHangs(maxMessageHangs+1) {
		t.Error("a message is blamed after the wrong number of hangs")
	}
}

func TestPartialOutageNeedsBypassedRetries(t *testing.T) {
	var p partialOutage
	for i, step := range []struct {
		results tally
		now     time.Duration
		want    bool
	}{
		{tally{unreachable: 10, delivered: 10}, 1, false},
		{tally{unreachable: 2, repeated: 2, bypassed: 2}, 2, false},
		{tally{unreachable: 1, repeated: 1, bypassed: 1}, 3, true},
		{tally{unreachable: completeOutageStreak}, 4, false},
		{tally{delivered: 1}, 5, true},
		{tally{delivered: 1}, 100, false}, // the evidence has expired
	} {
		if p.observe(&step.results, step.now, 50); p.detected() != step.want {
			t.Errorf("step %d: detected %v: %+v", i, !step.want, p)
		}
	}
}
