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
	interrupted := cl.exclusive() || rec.Starts > 0 || c.Redelivery && c.Kind == store.Fresh // under a previous owner
	failed := o.State == store.Failed || o.State == store.Waiting && (o.Attempts > 0 || !c.Redelivery)
	repeated := rec.Attempts > 0 || rec.Headers[replayCountHeader] != ""
	switch {
	case interrupted, cl.redelivery[i], cl.state[i] == recReturnedInFlight, o.Class == string(sink.ClassTimeout):
		return store.DeliveryUnknown
	case o.Filtered && (repeated || c.Redelivery && !cl.followsInKey(i)):
		return store.DeliveryNotRecorded
	case failed && !repeated && !c.Redelivery:
		return store.DeliveryNone
	}
	return ""
}

// followsInKey reports whether a record was queued behind an earlier one of the claim.
func (cl *activeClaim) followsInKey(i int) bool {
	key := cl.record(i).Key
	return key != "" && slices.ContainsFunc(cl.claim.Records[:i], func(r outrider.Record) bool { return r.Key == key })
}
