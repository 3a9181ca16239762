package ops

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// Resend is the verdict on one event for one destination: what the destination has received,
// and the consequences of sending the event again. It accounts for edits and reroutes until
// OperationPolicy.History has passed.
type Resend struct {
	// Verdict is "safe", "may_duplicate", "duplicates", "unnecessary" or "impossible".
	Verdict string `json:"verdict"`
	// Delivered is whether the event's normal target has received it: "yes", "no" or "maybe".
	// Event.Delivery has the evidence, but includes reroutes.
	Delivered string `json:"delivered"`
	// Content is the payload that the normal target confirmed: "original", "edited" or "both".
	// It omits deliveries before a replay from an archive, and before the replay of a task.
	Content string `json:"content,omitempty"`
	// ReroutedTo is the last other target that has received the event, or may have.
	ReroutedTo string `json:"rerouted_to,omitempty"`
	// InboxExpired reports that an inbox may no longer recognize the event as a duplicate.
	InboxExpired bool `json:"inbox_expired,omitempty"`
	// KeepsID reports that a resent event has the same event ID.
	KeepsID bool   `json:"keeps_id"`
	Text    string `json:"text"`
}

var contentTexts = map[string]string{
	"edited": " An edited payload was confirmed.",
	"both":   " Both the original and an edited payload were confirmed.",
}

// verdict is the only function that decides whether it is safe to send an event again.
func (q *Queries) verdict(v evidence) Resend {
	var normal []store.DeliveryRecord
	var content, reroutedTo, rerouteText string
	if len(v.records) == 0 && v.Delivery == store.DeliveryConfirmed {
		content = "original"
	}
	for _, record := range v.records {
		by := v.releaseAt(record.SettledAt)
		payload := "original"
		if by.Edit != "" {
			payload = "edited"
		}
		confirmed, target := record.Delivery == store.DeliveryConfirmed, redact.URL(by.target)
		switch {
		case target != "" && confirmed:
			reroutedTo, rerouteText = target, "A reroute delivered the "+payload+" payload to "+target+"."
		case target != "" && record.Delivery == store.DeliveryUnknown:
			reroutedTo, rerouteText = target, "A reroute may have delivered the "+payload+" payload to "+target+"."
		case confirmed && content != "" && content != payload:
			content = "both"
		case confirmed:
			content = payload
		}
		if target == "" {
			normal = append(normal, record)
		}
	}
	if reroutedTo == "" && v.earlierTarget != "" {
		reroutedTo = redact.URL(v.earlierTarget)
		rerouteText = "An earlier operation rerouted it to " + reroutedTo + "."
	}
	e := v.Entry
	if v.releaseAt(time.Time{}).target != "" { // the state and the error describe the reroute
		e.State, e.Class, e.Message = store.Failed, "", ""
	}
	if len(normal) < len(v.records) || e.State != v.State {
		interpretRecords(&e, normal)
	} else if e.Delivery != store.DeliveryConfirmed && hasDelivery(normal, store.DeliveryUnknown) {
		e.Delivery = store.DeliveryUnknown
	}
	r := resendByDelivery(&e, v.resent)
	if r.Delivered == "no" && q.cfg.mayHideSnooze(&e) {
		r = Resend{Verdict: "may_duplicate", Delivered: "maybe", Text: "No failed attempt is recorded, but its handler may have run and snoozed it."}
	}
	if r.Delivered == "no" && v.copied {
		r = Resend{Verdict: "may_duplicate", Delivered: "maybe", Text: "An operation has sent another row with the same event ID."}
	}
	r.Content, r.ReroutedTo, r.KeepsID = content, reroutedTo, true
	r.Text += contentTexts[content]
	if reroutedTo != "" {
		r.Text = rerouteText + " At its normal target: " + strings.ToLower(r.Text[:1]) + r.Text[1:]
	}
	r.InboxExpired = r.Delivered != "no" && !q.cfg.Tasks && q.cfg.Inbox > 0 && time.Since(e.CreatedAt) > q.cfg.Inbox
	switch {
	case v.Erased:
		r.Verdict = "impossible"
		r.Text += " Its row or payload was removed, so it can be sent again only from an archive."
	case claimExpired(v.Entry):
		r.Verdict = "unnecessary"
		r.Text += " Its claim has expired, so a worker takes it over."
	case v.State == store.InHand && v.Task != nil && v.Reason != store.ReasonClaimNeverExpires:
		r.Verdict = "unnecessary"
		r.Text += " A worker has started it."
	case awaitsDelivery(v.State) && v.Reason != store.ReasonClaimNeverExpires:
		r.Verdict = "unnecessary"
		r.Text += " It is still queued."
	case r.Delivered == "no" && reroutedTo == "": // nothing can be a duplicate
	case q.cfg.Tasks:
		r.Text += " It keeps its ID; the handler must use that as its idempotency key."
	case r.InboxExpired:
		r.Text += " The inbox forgets an event after " + words.Duration(q.cfg.Inbox) + " (retention.inbox), so a consumer may apply it again."
	default:
		r.Text += " It keeps its event ID; consumers must drop duplicates by the id header, for example with the inbox."
	}
	return r
}

func resendByDelivery(e *store.Entry, resent bool) Resend {
	safe := func(text string) Resend { return Resend{Verdict: "safe", Delivered: "no", Text: text} }
	unsure := func(text string) Resend { return Resend{Verdict: "may_duplicate", Delivered: "maybe", Text: text} }
	switch {
	case e.Delivery == store.DeliveryConfirmed && e.Task != nil:
		return Resend{Verdict: "duplicates", Delivered: "yes", Text: "A success is recorded, so a replay repeats any work that its handler has done."}
	case e.Delivery == store.DeliveryConfirmed:
		return Resend{Verdict: "duplicates", Delivered: "yes", Text: "It was confirmed, so a replay to the same target is a duplicate."}
	case e.Delivery == store.DeliveryFiltered:
		return safe("It was filtered out and never sent. To send it, correct the match and replay it.")
	case e.Delivery == store.DeliveryUnknown && e.State == store.InHand:
		return unsure("It is claimed, and the results of its attempts are not recorded yet.")
	case e.Delivery == store.DeliveryUnknown:
		return unsure("An attempt may have taken effect before a timeout, a server error, a crash or a failure on its key.")
	case e.State == store.Excluded && e.Delivery == store.DeliveryNotRecorded:
		return unsure("It was filtered out, but whether an earlier attempt arrived is not recorded.")
	case e.State == store.Excluded && e.Reason == store.ReasonBeforeStart:
		return safe("No attempt is recorded. It predates this destination, so one that this replaces may have sent it.")
	case e.State == store.Excluded:
		return safe("No attempt is recorded.")
	case e.Delivery == store.DeliveryNone:
		return safe("Every attempt was refused or not sent.")
	case e.State == store.Published:
		return unsure("Whether it was confirmed or filtered out is not recorded. Replay it if the receiver does not have it.")
	case e.Reason == store.ReasonUnmappedStatus:
		return unsure("The mapping does not name its status, and no delivery is recorded.")
	}
	// Without delivery records, the last error is no evidence: a retry resets the attempts,
	// so an earlier one may have arrived.
	if snoozes(e) && e.Attempts == 0 {
		return unsure("Its handler has run, and can have taken effect before it snoozed the task.")
	}
	unsent := e.Attempts == 0 && (e.State == store.Pending || e.State == store.Scheduled || e.State == store.Unchanged)
	tried := e.Class != "" || e.Message != "" // a deferral uses no attempt, and a task keeps its error after a retry
	if unsent && !resent && !tried {
		return safe("No attempt is recorded.")
	}
	if !tried {
		return unsure("It has no error, but the records do not rule out an earlier attempt.")
	}
	if cause.Interruption(e.Class, e.Message) != "" {
		return unsure("A run that was interrupted can have taken effect.")
	}
	if e.Task != nil && e.Attempts > 0 {
		return unsure("An attempt can have taken effect before it failed.")
	}
	return unsure("Only its last error is recorded, so an attempt that took effect cannot be ruled out.")
}

// verdictOn reads the evidence for one entry. If the role cannot read the operations, unread
// is that error, and the verdict assumes that one of them has released the event.
func (q *Queries) verdictOn(ctx context.Context, e store.Entry) (r Resend, unread, err error) {
	event := store.Scanned{Entry: e}
	page, err := q.scan(withoutMask(ctx), store.ScanParams{Rows: []string{e.Row}, Destination: e.Destination, Content: store.WithHeaders})
	if err != nil {
		return r, nil, err
	}
	event.Erased = slices.ContainsFunc(page.Events, func(s store.Scanned) bool { return s.Erased })
	released, unread := q.releases(ctx, []string{e.EventID})
	found, err := readEvidence(ctx, q.cfg.store, []store.Scanned{event}, released)
	if err != nil {
		return r, nil, err
	}
	found[0].resent = found[0].resent || unread != nil
	return q.verdict(found[0]), unread, nil
}

func (x *explainer) resend(ctx context.Context, e store.Entry) (Resend, error) {
	r, unread, err := x.queries.verdictOn(ctx, e)
	x.noteUnread("Operations", unread)
	return r, err
}

// verdictsOn returns the verdict for each destination of an event.
func (q *Queries) verdictsOn(ctx context.Context, d store.Detail) (verdicts map[string]Resend, err error) {
	verdicts = map[string]Resend{}
	for _, e := range d.Entries {
		if verdicts[e.Destination], _, err = q.verdictOn(ctx, e); err != nil {
			return nil, err
		}
	}
	return verdicts, nil
}
