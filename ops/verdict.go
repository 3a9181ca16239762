package ops

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Resend describes the consequences of sending an event again.
type Resend struct {
	// Verdict is "safe", "may_duplicate", "duplicates", "unnecessary" or "impossible".
	Verdict string `json:"verdict"`
	// Delivered is whether the destination has received the event: "yes", "no" or "maybe".
	// Event.Delivery has the evidence.
	Delivered string `json:"delivered"`
	// KeepsID reports that a resent event has the same event ID.
	KeepsID bool   `json:"keeps_id"`
	Text    string `json:"text"`
}

func (x *explainer) resend(ctx context.Context, e store.Entry) (Resend, error) {
	q := x.queries
	page, err := q.scan(ctx, store.ScanParams{Rows: []string{e.Row}, Destination: e.Destination, Content: store.WithHeaders})
	if err != nil {
		return Resend{}, err
	}
	erased := slices.ContainsFunc(page.Events, func(s store.Scanned) bool { return s.Erased })
	operations, err := eventOperations(ctx, q.db, q.cfg.Table, e.EventID)
	x.noteUnread("Operations", err)
	resent := err != nil || slices.ContainsFunc(operations, func(o EventOperation) bool {
		return o.Destination == e.Destination && o.ReplayCount > 0
	})
	return resendFor(e, erased, resent, q.cfg.Tasks), nil //nolint:nilerr // reported as a note; assume an earlier resend
}

// resendFor assesses a resend.
func resendFor(e store.Entry, erased, resent, task bool) Resend {
	r := resendByDelivery(&e, resent)
	r.KeepsID = true
	switch {
	case erased:
		r.Verdict = "impossible"
		r.Text += " Its row or payload was removed, so it can be sent again only from an archive."
	case awaitsDelivery(e.State):
		r.Verdict = "unnecessary"
		r.Text += " It is still queued."
	case task:
		r.Text += " It keeps its ID; the handler must use that as its idempotency key."
	default:
		r.Text += " It keeps its event ID; consumers must drop duplicates by the id header, for example with the inbox."
	}
	return r
}

func resendByDelivery(e *store.Entry, resent bool) Resend {
	safe := func(text string) Resend { return Resend{Verdict: "safe", Delivered: "no", Text: text} }
	unsure := func(text string) Resend { return Resend{Verdict: "may_duplicate", Delivered: "maybe", Text: text} }
	switch {
	case e.Delivery == store.DeliveryConfirmed:
		return Resend{Verdict: "duplicates", Delivered: "yes", Text: "It was confirmed, so a replay is a duplicate."}
	case e.Delivery == store.DeliveryFiltered:
		return safe("It was filtered out and never sent. To send it, correct the match and replay it.")
	case e.Delivery == store.DeliveryUnknown:
		return unsure("An attempt may have taken effect without being confirmed.")
	case e.State == store.Excluded && e.Delivery == store.DeliveryNotRecorded:
		return unsure("It was filtered out, but whether an earlier attempt arrived is not recorded.")
	case e.State == store.Excluded:
		return safe("No attempt is recorded.")
	case e.Delivery == store.DeliveryNone && sink.Class(e.Class) == sink.ClassRefused && refinedClass(e) == sink.ClassUnreachable:
		return Resend{Verdict: "may_duplicate", Delivered: "no", Text: "Every attempt was refused, but a server error can follow partial processing."}
	case e.Delivery == store.DeliveryNone:
		return safe("Every attempt was refused or not sent.")
	case e.State == store.Published:
		return unsure("Whether it was confirmed or filtered out is not recorded. Replay it if the receiver does not have it.")
	case e.Reason == store.ReasonUnmappedStatus:
		return unsure("The mapping does not name its status, and no delivery is recorded.")
	}
	// Without delivery records, the last error is no evidence: a retry resets the attempts,
	// so an earlier one may have arrived.
	unsent := e.Attempts == 0 && (e.State == store.Pending || e.State == store.Scheduled || e.State == store.Unchanged)
	deferred := e.Class == "deferred" // a deferral uses no attempt, although the handler may have run
	if unsent && !resent && !deferred {
		return safe("No attempt is recorded.")
	}
	return unsure("An attempt may have taken effect without being confirmed.")
}
