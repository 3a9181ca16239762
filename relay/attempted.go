package relay

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// replayCountHeader is set on events that a bulk operation has released.
const replayCountHeader = "replay_count"

// markFiltered resolves a record that the destination's Match rejects.
func (cl *activeClaim) markFiltered(i int) {
	cl.setOutcome(i, store.Outcome{State: store.Published, Filtered: true})
}

// noteAttempts sets Outcome.Attempted in the outcomes of a settlement.
func (cl *activeClaim) noteAttempts(outcomes []store.Outcome) {
	for i := range outcomes {
		if o := &outcomes[i]; o.State != store.Unchanged && (o.State != store.Published || o.Filtered) {
			o.Attempted = cl.attempted(i, o)
		}
	}
}

// attempted returns what is known about the attempts of a record that was not confirmed.
// It reports store.DeliveryNone only with an event's first attempts, because it knows nothing
// about those under earlier claims. An operator's retry resets Record.Attempts, so in a
// redelivery that count does not show which attempt is the first.
func (cl *activeClaim) attempted(i int, o *store.Outcome) store.Delivery {
	c, rec := cl.claim, cl.record(i)
	redelivery := c.Redelivery && !c.Untried[rec.Row]
	repeated := rec.Attempts > 0 || rec.Headers[replayCountHeader] != ""
	switch {
	case cl.mayHaveArrived(i), cl.state[i] == recReturnedInFlight, o.Class == string(sink.ClassTimeout):
		return store.DeliveryUnknown
	case o.Filtered && (repeated || c.Redelivery && !cl.followsInKey(i)):
		return store.DeliveryNotRecorded
	case (o.State == store.Failed || o.State == store.Waiting) && !repeated && !redelivery:
		return store.DeliveryNone
	}
	return ""
}

// mayHaveArrived reports whether a finished attempt under this claim may have arrived, or a
// previous owner of the lease has left the record unsettled.
func (cl *activeClaim) mayHaveArrived(i int) bool {
	return cl.redelivery[i] || cl.exclusive() || cl.record(i).Starts > 0 || cl.claim.Redelivery && cl.claim.Kind == store.Fresh
}

// mayHaveArrived reports whether the destination can have processed a message with this result.
func mayHaveArrived(r *sink.Result) bool {
	return r.MayHaveArrived || r.Status != sink.Reject && r.Status != sink.Retry && r.Status != sink.NotSent
}

// followsInKey reports whether a record was queued behind an earlier one of the claim.
func (cl *activeClaim) followsInKey(i int) bool {
	key := cl.record(i).Key
	return key != "" && slices.ContainsFunc(cl.claim.Records[:i], func(r outrider.Record) bool { return r.Key == key })
}
