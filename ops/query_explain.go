package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Explain reports why an event is in its state, and whether it is safe to send
// it again. It returns ErrNotFound for an unknown ID.
func (q *Queries) Explain(ctx context.Context, r DiagnosisRequest) (Explanations, error) {
	details, err := q.details(ctx, r)
	if err != nil {
		return Explanations{}, err
	}
	x := explainer{queries: q}
	var out Explanations
	for _, d := range details {
		if len(d.Entries) == 0 { // no destination is registered yet
			rec := &d.Record
			d.Entries = []store.Entry{{
				Row: rec.Row, EventID: rec.ID, Type: rec.Type, AggregateType: rec.AggregateType, AggregateID: rec.AggregateID,
				Key: rec.Key, Unordered: rec.Unordered, CreatedAt: rec.CreatedAt, State: store.Pending,
			}}
		}
		for _, e := range d.Entries {
			explanation, err := x.explain(ctx, e, d.Record.Lane)
			if err != nil {
				return Explanations{}, err
			}
			out.Explanations = append(out.Explanations, explanation)
		}
	}
	out.Notes = x.notes
	return out, ctx.Err()
}

// explainer reads the leases at most once, and only for undelivered events.
type explainer struct {
	queries *Queries
	status  *store.Status
	causes  *CauseReport
	notes   []string
}

// noteUnread records an error of the ops tables, to which a role need not have access.
func (x *explainer) noteUnread(what string, err error) {
	if note := fmt.Sprintf("%s could not be read: %v", what, err); err != nil && !slices.Contains(x.notes, note) {
		x.notes = append(x.notes, note)
	}
}

func (x *explainer) explain(ctx context.Context, e store.Entry, lane int) (out Explanation, err error) {
	out.Event = newEvent(e)
	if out.Resend, err = x.resend(ctx, e); err != nil {
		return out, err
	}
	if awaitsDelivery(e.State) {
		if out.Reasons, err = x.obstacles(ctx, e.Destination, lane); err != nil {
			return out, err
		}
	}
	reason, failing := stateReason(e), e
	if row := blockingRow(e); row != "" {
		heads, err := x.queries.entriesOf(ctx, []string{row})
		if err != nil {
			return out, err
		}
		if head, ok := heads[entryKey{row, e.Destination}]; ok {
			out.Head, failing = new(newEvent(head)), head
			reason.Text = fmt.Sprintf("It waits for row %s on key %q, which is %s.%s", row, e.Key, out.Head.State, lastErrorText(head))
		}
	}
	if failing.State == store.Failed {
		out.Advice = adviceFor(&failing)
	}
	if awaitsDelivery(e.State) && awaitsDelivery(failing.State) && e.State != store.Scheduled {
		out.Reasons = x.withCause(ctx, out.Reasons, &failing)
	}
	if reason.Code != "queued" || len(out.Reasons) == 0 {
		out.Reasons = append(out.Reasons, reason)
	}
	return out, nil
}

// obstacles returns the reasons that stop all deliveries in a lane.
func (x *explainer) obstacles(ctx context.Context, destination string, lane int) ([]StateReason, error) {
	if x.status == nil {
		s, err := x.queries.leaseStatus(ctx)
		if err != nil {
			return nil, err
		}
		x.status = &s
	}
	var reasons []StateReason
	if r := relayReason(x.status, destination, lane); r.Code != "" {
		reasons = append(reasons, r)
	}
	return append(reasons, x.destinationReasons(ctx, destination)...), nil
}

func (x *explainer) destinationReasons(ctx context.Context, destination string) []StateReason {
	var reasons []StateReason
	pauses, err := x.queries.service.PausedDestinations(ctx)
	x.noteUnread("Pauses", err)
	for _, p := range pauses {
		if p.Destination == destination {
			reasons = append(reasons, StateReason{"paused", strings.TrimSuffix("The destination was paused by "+p.By+": "+p.Reason, ": ")})
			for _, u := range p.Confirmation.Unconfirmed {
				reasons = append(reasons, StateReason{"pause_unconfirmed", "However, " + u.String() + "."})
			}
		}
	}
	breakers, err := x.queries.service.Breakers(ctx)
	x.noteUnread("Circuit breakers", err)
	for _, b := range breakers.Destinations {
		if b.Destination == destination && b.Open > 0 {
			reasons = append(reasons, StateReason{"breaker_open", fmt.Sprintf(
				"The destination is unavailable to %d of %d relays. Delivery resumes when it recovers. Error: %s", b.Open, b.Relays, b.Error)})
		}
	}
	return reasons
}

func relayReason(s *store.Status, destination string, lane int) StateReason {
	serves := func(d store.DestinationStatus) bool {
		return d.Name == destination && slices.ContainsFunc(d.Leases, func(l store.LeaseStatus) bool { return l.Held() && l.Lanes.Has(lane) })
	}
	switch {
	case s.Workers && len(s.Destinations) == 0:
		return StateReason{"no_worker", "No worker has polled for tasks yet. Start a worker."}
	case s.Workers:
		return StateReason{}
	case s.NeedsRebase:
		return StateReason{"needs_rebase", "The database was restored or moved. Relays cannot start until it is rebased."}
	case !slices.ContainsFunc(s.Relays, func(r store.RelayStatus) bool { return !r.Gone }):
		return StateReason{"no_relay", "No relay is running. Start a relay."}
	case s.AtGapLimit:
		return StateReason{"gap_limit", "New events are not delivered, because the row IDs have reached the limit of open gaps. The usual cause is a very large open transaction."}
	case !slices.ContainsFunc(s.Destinations, serves):
		return StateReason{"no_lease", fmt.Sprintf("No running relay holds lane %d of destination %s. "+
			"Unless a takeover is in progress, add the destination to a relay's configuration.", lane, destination)}
	}
	return StateReason{}
}

func stateReason(e store.Entry) StateReason {
	due := "now"
	if e.DueIn > 0 {
		due = "in " + max(e.DueIn.Round(time.Second), time.Second).String()
	}
	switch e.State {
	case store.Published:
		if e.Delivery != store.DeliveryConfirmed {
			return StateReason{"published", "It is finished, but whether it was sent is not recorded."}
		}
		return StateReason{"published", "It was processed successfully."}
	case store.Failed:
		return StateReason{"failed", "It will not be retried automatically." + lastErrorText(e)}
	case store.Discarded:
		return StateReason{"discarded", "An operator discarded it." + lastErrorText(e)}
	case store.Excluded:
		if e.Reason == store.ReasonNotMatched {
			return StateReason{"excluded", "It was not matched: the destination's match filtered it out when a relay read it."}
		}
		return StateReason{"excluded", "It is not sent to this destination: " + e.Reason + "."}
	case store.InHand:
		return StateReason{"publishing", "It is claimed, and its outcome is not recorded yet." + lastErrorText(e)}
	case store.Waiting:
		return StateReason{"retry", "Its next attempt is due " + due + "." + lastErrorText(e)}
	case store.Scheduled:
		if e.Reason == store.ReasonMinAge {
			return StateReason{"scheduled", "It is younger than the mapping's min_age, and is due " + due + "."}
		}
		return StateReason{"scheduled", "It was delayed, and is due " + due + "."}
	case store.Pending:
		if strings.HasPrefix(e.Reason, "held behind ") {
			return StateReason{"blocked", fmt.Sprintf("It waits for earlier events on key %q.", e.Key)}
		}
		return StateReason{"queued", "It is due, and waits to be claimed. If this persists, check the backlog and the destination's health."}
	}
	if e.Reason == store.ReasonNeedsRebase {
		return StateReason{"needs_rebase", "Whether it was delivered is unknown, because the stored positions are invalid. Delivery has stopped until the outbox is rebased."}
	}
	if e.Reason == store.ReasonWhere {
		return StateReason{"unmatched", "It is not sent while it does not meet the condition in the mapping's where." + lastErrorText(e)}
	}
	if e.Reason == store.ReasonExpired {
		return StateReason{"expired", "Its deadline in expires_at has passed, so it is not sent." + lastErrorText(e)}
	}
	return StateReason{"unmapped", "The table mapping does not select it for delivery: " + e.Reason + "." + lastErrorText(e)}
}

func lastErrorText(e store.Entry) string {
	if e.Class == "" && e.Message == "" {
		return ""
	}
	text := " Last error"
	if !e.LastFailure.IsZero() {
		text += " at " + e.LastFailure.UTC().Format(time.RFC3339)
	}
	return text + ": " + classAndMessage(e.Class, e.Message)
}

func classAndMessage(class, message string) string {
	if class == "" || message == "" {
		return class + message
	}
	return class + ": " + message
}
