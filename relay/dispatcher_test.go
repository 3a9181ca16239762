package relay

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// openCall adds a call for a whole claim, without running the sink.
func (d *dispatcher) openCall(cl *activeClaim, now time.Duration) (*call, *callHandle) {
	c := d.newCall(cl)
	for i := range cl.state {
		c.add(i, sink.Message{Record: cl.record(i)})
	}
	c.began, d.open = now, append(d.open, c)
	return c, c.open(d.knownFailures)
}

func TestNextCallWaitsAsTheSinkRequires(t *testing.T) {
	for _, overlaps := range []bool{true, false} {
		d := newDispatcher(testDestination(t, memsink.Config{NoOrderInFlight: !overlaps}, nil), newWaker())
		check := func(when string, want bool) {
			t.Helper()
			if ok, _ := d.hasCapacity(1); ok != want {
				t.Errorf("overlaps %v, %s: capacity %v", overlaps, when, ok)
			}
		}
		c, h := d.openCall(startedClaim(1, "a"), 1)
		check("open", false)
		h.accept()
		check("accepted", overlaps)
		h.report(0, memsink.Deliver)
		c.collectReported()
		check("collected", true)
	}
}

func TestCallProgress(t *testing.T) {
	d := newDispatcher(testDestination(t, memsink.Config{}, nil), newWaker())
	c, h := d.openCall(startedClaim(1, "a", "b", "c"), 1)
	check := func(when string, now time.Duration, want callProgress) {
		t.Helper()
		if got := d.progress(c, now); got != want {
			t.Errorf("%s: progress %d, want %d", when, got, want)
		}
	}
	h.report(0, memsink.Deliver)
	check("one delivery", 2, progressNone)
	check("slow", d.slowAt(c), progressResults)
	h.report(1, answer(sink.Retry, sink.ClassRefused))
	check("a failure", 2, progressResults)
	check("the same failure", 2, progressNone)
	check("hung", d.hungAt(c), progressMissing)
	if c.status.Load() != callHung || !h.isStale() {
		t.Error("the call was not abandoned")
	}
	c, h = d.openCall(startedClaim(2, "a"), 1)
	h.report(0, memsink.Deliver)
	check("complete", 2, progressAllDelivered)
}

// A sink that sends a key's messages one by one can finish only one of them within PublishTimeout
// at this destination. Each timeout causes a duplicate, so only the calls with four and two may have one.
func TestKeyRunShrinksAtASlowDestination(t *testing.T) {
	inWorld(t, memsink.Config{NoOrderInFlight: true, KeepUnknown: true, Decide: func(ctx context.Context, _ sink.Message) sink.Result {
		sleep(ctx, 18*time.Second)
		if ctx.Err() != nil {
			return answer(sink.Unknown, sink.ClassTimeout)
		}
		return memsink.Deliver
	}}, func(w *world) {
		keys := many(20, 1)
		ids := w.add(keys...)
		r := w.start(unhurried)
		time.Sleep(30 * time.Minute)
		w.mustBe(store.Published, ids...)
		w.mustArriveInOrder(keys, ids, 2)
		r.end()
	})
}
