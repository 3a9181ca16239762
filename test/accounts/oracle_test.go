package accounts

import "fmt"

// wasRestored reports whether an event's row was inserted from an archive. The records of the earlier row are gone.
func (h *history) wasRestored(a account) bool {
	return h.restored[scriptKey{h.tableQuery(a.Destination), a.event}]
}

// checkDelivery compares an event's state and its field delivery, which includes reroutes, with the ledger.
func (h *history) checkDelivery(all ledger, a account) error {
	l := all.of(a.Destination, a.event)
	var problem string
	switch {
	case (a.Delivery == "confirmed" || a.State == "PUBLISHED") && !l.confirmed():
		problem = "no request was confirmed"
	case (a.Delivery == "filtered" || a.Delivery == "not_delivered") && l.processed():
		problem = "a request was processed"
	case a.Delivery != "confirmed" && l.confirmed() && !h.wasRestored(a) && (h.Kind != tasks || a.State == "PUBLISHED"):
		problem = "a request was confirmed"
	case a.State == "FAILED" && (len(l) == 0 || l[len(l)-1].response == accepted):
		problem = "its last request has not failed"
	default:
		return nil
	}
	return fmt.Errorf("event %d is reported as %+v, but %s", a.event, a, problem)
}

var verdictFor = map[string]string{"yes": "duplicates", "no": "safe", "maybe": "may_duplicate"}

// checkVerdict requires a true verdict, and a definite one where a relay has recorded the facts.
func (h *history) checkVerdict(all ledger, a account, v verdict) error {
	l := all.of(a.Destination, a.event)
	normal, rerouted := l.normal(), l.rerouted()
	recorded := !h.wasRestored(a) && h.Kind != tasks // a task's only record is its status
	// The confirmation of a later reroute replaces this value of delivery.
	h.unrecorded[a.key()] = h.unrecorded[a.key()] || a.Delivery == "not_recorded"
	queued := a.State == "PENDING" || a.State == "WAITING"
	var problem string
	switch {
	case queued && v.Verdict != "unnecessary", !queued && v.Verdict != verdictFor[v.Delivered]:
		problem = "that contradicts itself"
	case v.Delivered == "yes" && !normal.confirmed():
		problem = "the normal target has confirmed no request"
	case v.Delivered == "no" && normal.processed():
		problem = "the normal target has processed a request"
	case v.Delivered != "yes" && normal.confirmed() && recorded:
		problem = "the normal target has confirmed a request"
	case v.Delivered == "maybe" && normal.refused() && recorded && !h.unrecorded[a.key()]:
		problem = "the normal target has refused every request"
	case (v.Content != "") != (v.Delivered == "yes"), v.Content != "" && v.Content != normal.content() && (recorded || normal.content() != "both"):
		problem = fmt.Sprintf("the confirmed content is %q", normal.content())
	case v.ReroutedTo == "" && rerouted.processed():
		problem = "the target of a reroute has processed a request"
	case v.ReroutedTo != "" && (rerouted.refused() && !h.wasRestored(a) || v.ReroutedTo != h.receiver.parkingURL(a.Destination)):
		problem = "that target cannot have received it"
	default:
		return nil
	}
	return fmt.Errorf("the verdict on event %d (%+v) is %+v, but %s", a.event, a, v, problem)
}

// checkRepeats requires that a consumer receives a confirmed event again only after an announcement.
// Outrider cannot know that two destinations have the same consumer, so an operator who sends an event
// to the new name needs none. Neither do captured rows and copies, which a new destination receives by default.
func (h *history) checkRepeats(l ledger) error {
	for n, r := range l {
		earlier := l[:n].ofConsumer(r.destination, r.Event)
		if h.Kind == captured || h.Kind == copies || h.chosen[scriptKey{r.destination, r.Event}] {
			earlier = l[:n].of(r.destination, r.Event)
		}
		if !r.rerouted && earlier.normal().confirmed() && !h.announced[r.operation] {
			return fmt.Errorf("request %d (%v) repeats a confirmed event without an announcement", n+1, r)
		}
	}
	return nil
}
