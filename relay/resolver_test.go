package relay

import (
	"context"
	"testing"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

func testResolver(d *destination) *resolver {
	return &resolver{dest: d, keys: newKeyOrder(false), late: newLateAcks(), history: newFailureHistory(d.Breaker.Unknowns)}
}

// reportedCall returns a call for a whole claim, in which the sink has reported the first results.
func reportedCall(cl *activeClaim, results ...sink.Result) *call {
	c := &call{claim: cl, msgs: make([]sink.Message, len(cl.state))}
	c.open(0)
	for i := range cl.state {
		cl.setState(i, recInFlight)
		c.indexes = append(c.indexes, int32(i))
	}
	for j, r := range results {
		c.results[j] = r
		c.slots[j].Store(c.slot(slotReported))
	}
	return c
}

func TestResolverKeepsOrderAfterAFailure(t *testing.T) {
	held := answer(sink.NotSent, sink.ClassHeld)
	for _, c := range []struct {
		name          string
		order         Order
		first, second sink.Result
		want          []recordState
	}{
		{"retry", Block, answer(sink.Retry, sink.ClassRefused), held, []recordState{recUnsent, recUnsent, recResolved}},
		{"delivered out of order", Block, answer(sink.Retry, sink.ClassRefused), memsink.Deliver, []recordState{recUnsent, recUnsent, recResolved}},
		{"block", Block, answer(sink.Reject, sink.ClassInvalid), held, []recordState{recResolved, recReturned, recResolved}},
		{"skip", Skip, answer(sink.Reject, sink.ClassInvalid), held, []recordState{recResolved, recUnsent, recResolved}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := testResolver(testDestination(t, memsink.Config{}, func(d *Destination) { d.Order = c.order }))
			cl := startedClaim(1, "a", "a", "b")
			r.applyResults(reportedCall(cl, c.first, c.second, memsink.Deliver), false, resultContext{now: 1})
			cl.mustHaveStates(t, c.want...)
			if cl.attempts(0) != 1 || cl.attempts(1) != 0 {
				t.Errorf("attempts %d and %d, want 1 and 0", cl.attempts(0), cl.attempts(1))
			}
		})
	}
}

type partitionedSink struct{ sink.Sink }

func (partitionedSink) Capabilities() sink.Capabilities {
	return sink.Capabilities{Order: true, OrderInFlight: true, Partitioned: true}
}

func TestConfirmationAfterAFailureIsRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		partitioned bool
		reports     []int // in the order of their arrival
		faults      int
	}{
		"refusal first":      {true, []int{0, 1}, 0},
		"confirmation first": {true, []int{1, 0}, 0},
		"faulty sink":        {false, []int{0, 1}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			d := testDestination(t, memsink.Config{}, func(d *Destination) {
				if c.partitioned {
					d.Sink = partitionedSink{d.Sink}
				}
			})
			faults := 0
			d.relay.cfg.Hooks.Broken = func(string) { faults++ }
			r, cl := testResolver(d), startedClaim(1, "a", "a")
			call := reportedCall(cl)
			copy(call.results, []sink.Result{answer(sink.Reject, sink.ClassInvalid), memsink.Deliver})
			for _, j := range c.reports {
				call.slots[j].Store(call.slot(slotReported))
				r.applyResults(call, false, resultContext{now: 1})
			}
			r.keys.returnBlocked([]*activeClaim{cl})
			cl.noteAttempts(cl.outcomes)
			if o := cl.outcomes[1]; o.State != store.Pending || o.Attempted != store.DeliveryUnknown || faults != c.faults {
				t.Errorf("got %+v and %d faults", o, faults)
			}
		})
	}
}

func TestMessageHeldByAnOutageKeepsTheCause(t *testing.T) {
	r, cl := testResolver(testDestination(t, memsink.Config{}, nil)), startedClaim(1, "a")
	cl.reoffers[0] = maxReoffers
	held := sink.Result{Status: sink.NotSent, Class: sink.ClassHeld, Part: true, Err: context.DeadlineExceeded}
	r.applyResults(reportedCall(cl, held), false, resultContext{now: 1})
	if o := cl.outcomes[0]; o.Class != string(sink.ClassUnreachable) || o.Attempts != 0 || !r.dest.causes.Active() {
		t.Errorf("got %+v, and the current errors %v", o, r.dest.causes.Series(1))
	}
}

func TestMissingResultIsUnknownOnlyAfterTheCallEnds(t *testing.T) {
	r, cl := testResolver(testDestination(t, memsink.Config{}, nil)), startedClaim(1, "a")
	c := reportedCall(cl)
	if r.applyResults(c, false, resultContext{now: 1}) {
		t.Fatal("a running call had a result")
	}
	if !r.applyResults(c, true, resultContext{now: 1}) || !cl.redelivery[0] || cl.attempts(0) != 0 {
		t.Errorf("after the call: %+v", cl)
	}
	cl.mustHaveStates(t, recUnsent)
}

// A shutdown collects every open call, including one that has reported everything but not returned.
func TestResultsAreCollectedOnce(t *testing.T) {
	r := testResolver(testDestination(t, memsink.Config{}, nil))
	c := reportedCall(startedClaim(1, "a"), memsink.Deliver)
	r.applyAllDelivered(c, 1)
	if r.applyResults(c, false, resultContext{now: 2, canceled: true}) || r.dest.availability.delivered() != 1 {
		t.Errorf("one message was counted as %d deliveries", r.dest.availability.delivered())
	}
}

func TestShutdownRecordsNoErrorForUnsentMessage(t *testing.T) {
	t.Parallel()
	r, cl := testResolver(testDestination(t, memsink.Config{}, nil)), startedClaim(1, "a", "b")
	c := reportedCall(cl, sink.Result{Status: sink.NotSent, Class: sink.ClassStopped, Err: context.Canceled},
		sink.Result{Status: sink.Unknown, Class: sink.ClassStopped, Err: context.Canceled})
	r.applyResults(c, true, resultContext{now: 1, canceled: true})
	if unsent, sent := cl.outcomes[0], cl.outcomes[1]; unsent.Message != "" || sent.Message == "" {
		t.Errorf("the unsent message has the error %q, and the interrupted one %q", unsent.Message, sent.Message)
	}
}

func TestMessageCutOffByAShutdownMayHaveArrived(t *testing.T) {
	r, cl := testResolver(testDestination(t, memsink.Config{}, nil)), startedClaim(1, "a", "a", "b")
	cl.setState(0, recInFlight)
	cl.setState(1, recInFlight)
	r.releaseAll([]*activeClaim{cl})
	cl.noteAttempts(cl.outcomes)
	for i, want := range []store.Delivery{store.DeliveryUnknown, store.DeliveryUnknown, store.DeliveryNone} {
		if got := cl.outcomes[i].Attempted; got != want {
			t.Errorf("record %d is %q, want %q", i, got, want)
		}
	}
}

func TestResultOfAReturnedRecordDecidesWhetherItMayHaveArrived(t *testing.T) {
	held := answer(sink.NotSent, sink.ClassHeld)
	for name, c := range map[string]struct {
		result  sink.Result
		arrived bool
	}{
		"held": {held, false}, "refused": {answer(sink.Reject, sink.ClassInvalid), false}, "delivered": {memsink.Deliver, true},
		"timeout": {answer(sink.Unknown, sink.ClassTimeout), true}, "server error": {sink.Result{Status: sink.Retry, Class: sink.ClassRefused, MayHaveArrived: true}, true},
	} {
		for _, stage := range []claimStage{stageStarted, stageSettled} {
			r, cl := testResolver(testDestination(t, memsink.Config{}, nil)), startedClaim(1, "a")
			call := reportedCall(cl, c.result)
			cl.returnToStore(0)
			cl.setState(0, recReturnedInFlight)
			cl.stage = stage
			r.applyResults(call, false, resultContext{now: 1})
			cl.noteAttempts(cl.outcomes)
			unknown, withdrawn := cl.outcomes[0].Attempted == store.DeliveryUnknown, len(r.late.unsent) == 1
			if unknown != c.arrived || withdrawn != (stage == stageSettled && !c.arrived) {
				t.Errorf("%s at stage %d: unknown is %v, and withdrawn is %v", name, stage, unknown, withdrawn)
			}
		}
	}
}

func TestUntriedRecordAmongRetriesIsNotDelivered(t *testing.T) {
	r, cl := testResolver(testDestination(t, memsink.Config{}, nil)), startedClaim(1, "a", "b")
	cl.claim.Kind, cl.claim.Redelivery = store.Due, true
	cl.record(0).Row, cl.record(1).Row = "1", "2"
	cl.claim.MarkUntried("2")
	r.releaseAll([]*activeClaim{cl})
	cl.noteAttempts(cl.outcomes)
	if retry, untried := cl.outcomes[0].Attempted, cl.outcomes[1].Attempted; retry != "" || untried != store.DeliveryNone {
		t.Errorf("the retry is %q, and the other record is %q", retry, untried)
	}
}
