package relay

import (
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
// about those under earlier claims.
func (cl *activeClaim) attempted(i int, o *store.Outcome) store.Delivery {
	c, rec := cl.claim, cl.record(i)
	interrupted := cl.exclusive() || rec.Starts > 0 || c.Redelivery && c.Kind == store.Fresh // under a previous owner
	failed := o.State == store.Failed || o.State == store.Waiting && (o.Attempts > 0 || !c.Redelivery)
	switch {
	case interrupted, cl.redelivery[i], cl.state[i] == recReturnedInFlight, o.Class == string(sink.ClassTimeout):
		return store.DeliveryUnknown
	case failed && rec.Attempts == 0 && rec.Headers[replayCountHeader] == "":
		return store.DeliveryNone
	}
	return ""
}
