package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// Explain reports why an event is in its state, and whether it is safe to send
// it again. It returns ErrNotFound for an unknown ID.
func (q *Queries) Explain(ctx context.Context, r DiagnosisRequest) (Explanations, error) {
	diagnose := func(ctx context.Context) (*Overview, error) {
		o, err := q.service.overview(ctx)
		return &o, err
	}
	return guarded(ctx, q.cfg, func(ctx context.Context) (Explanations, error) { return q.explain(ctx, r, diagnose) })
}

// ExplainWith is like Explain, for a caller that has the result of Service.Overview. If o is nil,
// the explanations omit the reasons that concern the table or the destination.
func (q *Queries) ExplainWith(ctx context.Context, o *Overview, r DiagnosisRequest) (Explanations, error) {
	diagnose := func(context.Context) (*Overview, error) { return o, nil }
	return guarded(ctx, q.cfg, func(ctx context.Context) (Explanations, error) { return q.explain(ctx, r, diagnose) })
}

func (q *Queries) explain(ctx context.Context, r DiagnosisRequest, diagnose func(context.Context) (*Overview, error)) (Explanations, error) {
	details, err := q.details(ctx, r)
	if errors.Is(err, ErrNotFound) {
		if b := q.batchBefore(ctx, r.ID); b != nil {
			return Explanations{Explanations: []Explanation{}, Batch: b}, nil
		}
	}
	if err != nil {
		return Explanations{}, err
	}
	x := explainer{queries: q, diagnose: diagnose}
	out := Explanations{Batch: q.batchOf(ctx, details[0])}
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

// explainer reads the diagnosis at most once, and only for events that need it.
type explainer struct {
	queries  *Queries
	diagnose func(context.Context) (*Overview, error) // can return nil
	overview *Overview
	leases   store.Status
	settings settingsInUse
	notes    []string
}

// noteUnread records an error of the ops tables, to which a role need not have access.
func (x *explainer) noteUnread(what string, err error) {
	if err != nil {
		x.note(fmt.Sprintf("%s could not be read: %v", what, err))
	}
}

func (x *explainer) note(text string) {
	if !slices.Contains(x.notes, text) {
		x.notes = append(x.notes, text)
	}
}

func (x *explainer) explain(ctx context.Context, e store.Entry, lane int) (out Explanation, err error) {
	out.Event = newEvent(e)
	if out.Resend, err = x.resend(ctx, e); err != nil {
		return out, err
	}
	reason, failing := stateReason(e), e
	reason.Text = cmp.Or(taskStateText(e), reason.Text)
	if e.State == store.Scheduled && x.queries.cfg.mayHideSnooze(&e) {
		reason.Text = "It was delayed or snoozed, and is due " + dueText(e) + ". An adopted table does not record which."
	}
	if row := blockingRow(e); row != "" {
		heads, err := x.queries.blockersOf(ctx, []string{row})
		if err != nil {
			return out, err
		}
		if head, ok := heads[entryKey{row, e.Destination}]; ok {
			out.Head, failing = new(newEvent(head)), head
			head.LastFailure = time.Time{} // the time would follow the row's number
			reason.Text = fmt.Sprintf("It waits for row %s on key %q, which is %s.%s", row, e.Key, out.Head.State, errorText(head, " The last error of row "+row))
		}
	}
	var obstacles []Finding
	if awaitsDelivery(e.State) || e.State == store.Failed {
		if obstacles, err = x.obstacles(ctx, e, &failing, lane); err != nil {
			return out, err
		}
	}
	if awaitsFailedHandler(e) {
		reason.Text = awaitedHandlerText(e)
	} else if e.State == store.Scheduled && x.queries.cfg.Tasks {
		reason.Text += " To run it now: " + rowCommand("retry", e.Row)
	}
	if e.Reason == store.ReasonNotMatched || e.State == store.Published && e.Task == nil {
		reason.Text += x.currentSettings(ctx, e)
	}
	if failing.State == store.Failed {
		out.Advice = x.settings.locate(adviceFor(&failing), failing.Destination, failing.Type)
	}
	for _, f := range obstacles {
		code := cmp.Or(stateReasonCodes[f.Code], strings.ReplaceAll(f.Code, "-", "_"))
		out.Reasons, out.Next = append(out.Reasons, StateReason{code, f.Sentence()}), cmp.Or(out.Next, f.Next)
	}
	switch {
	case e.State == store.Failed:
		if out.Reasons = slices.Insert(out.Reasons, 0, reason); !hasCode(obstacles, "other-publisher") {
			out.Next = ""
		}
	case reason.Code != "queued" || len(out.Reasons) == 0 || hasRun(e):
		out.Reasons = append(out.Reasons, reason)
	}
	out.Reasons = append(out.Reasons, failureReasons(e, x.settings)...)
	out.Next = cmp.Or(out.Next, stateCommand(reason.Code, &failing, x.queries.originRows(ctx, failing.Row)[failing.Row], out))
	return out, nil
}

// currentSettings returns a sentence on the match that has excluded an event, or on the target of a published one.
func (x *explainer) currentSettings(ctx context.Context, e store.Entry) string {
	leases, _ := x.queries.cfg.store.InspectLeases(ctx) // without them, the configuration applies
	settings := x.queries.settings(ctx, leases)
	other := settings.otherTargetSentence(e.Destination, e.Type)
	switch match, target := settings.match(e.Destination), settings.locate(Advice{}, e.Destination, e.Type).Target; {
	case e.State != store.Published && match != "" && isAboutTypes(match):
		return " The match is now " + match + "."
	case e.State != store.Published || target == "":
		return ""
	case other != "":
		return other
	case strings.Contains(target, ", "):
		return " The routes now lead to " + target + "; outrider route test shows which of them it matches."
	default:
		return " The configured target is now " + target + "."
	}
}

// stateReasonCodes has the values of StateReason.Code that differ from the code of their finding.
var stateReasonCodes = map[string]string{
	"position-invalid": "needs_rebase", "relay-absent": "no_relay", "relay-stopped": "no_relay", "worker-absent": "no_worker",
	"destination-unserved": "no_lease", "destination-paused": "paused", "delivery-failing": "failing",
}

// obstacles returns the reasons of the diagnosis that concern an event. failing is the event, or the
// one that blocks its key.
func (x *explainer) obstacles(ctx context.Context, e store.Entry, failing *store.Entry, lane int) (found []Finding, err error) {
	if q := x.queries; x.overview == nil {
		o, err := x.diagnose(ctx)
		if err == nil {
			x.leases, err = q.cfg.store.InspectLeases(ctx)
		}
		if err != nil {
			return nil, err
		}
		x.overview, x.settings = o, q.settings(ctx, x.leases)
		if o == nil {
			return nil, nil
		}
		x.noteUnread("Pauses, circuit breakers or current errors", o.incomplete())
	}
	for _, f := range x.overview.Reasons() {
		// A task is also affected by the worker that runs its type.
		applies := f.Destination == "" || f.Destination == e.Destination || f.Destination == AllWorkers ||
			slices.ContainsFunc(x.settings.of(e.Destination, e.Type), func(s processSettings) bool { return s.Destination == f.Destination })
		switch {
		case !applies, f.Code == "group-held", e.State == store.Failed && f.Code != "relays-differ" && f.Code != "other-publisher":
		case f.Code == "retries-starved":
			if e.Task != nil && e.Task.BehindNewFor > unexplainedAge && f.concerns(e.Type) {
				found = append(found, f)
			}
		case f.Code == "delivery-failing":
			if !hasCode(found, "retries-starved") && e.State != store.Scheduled && x.settings.serves(e.Type) && !hasCode(found, f.Code) && !hasCode(found, "worker-absent") {
				found = append(found, x.currentError(failing)...)
			}
		case f.Code == "stuck-publishing" && e.State == store.InHand && e.Task != nil && !f.Since.IsZero() && !e.Task.ClaimedAt.After(f.Since) && !hasCode(found, f.Code):
			found = append(found, f)
		case f.Code == "stuck-publishing" && f.Destination == "" && e.Task == nil && failing.State == store.InHand && e.Reason != store.ReasonClaimNeverExpires:
			found = append(found, f)
		case f.Code == "breaker-open" && hasCode(found, "delivery-failing"): // it has the same error
		case f.Code == "events-young" && e.Reason == store.ReasonMinAge:
			found = append(found, f)
		case f.Code == "cause-unknown":
			x.note(f.Sentence())
		case f.Type != "" && f.Type != e.Type && f.Code != "relays-differ", f.Code == "breaker-open" && !x.settings.serves(e.Type):
		case f.Code == "relay-stopped", f.Code == "relays-differ", x.overview.delays(f, DestinationStatus{Name: f.Destination}, e.Type) &&
			reasonRank(f.Code) < reasonRank("cause-unknown") && !strings.HasPrefix(f.Code, "capture-"):
			found = append(found, f)
		}
	}
	found = append(found, x.overview.holdOfGroup(e)...)
	if len(found) == 0 && awaitsDelivery(e.State) && !x.leases.Workers && !x.isHeld(e.Destination, lane) {
		found = append(found, Finding{Code: "destination-unserved", Destination: e.Destination, Next: "outrider status",
			Message: fmt.Sprintf("no running relay holds lane %d of %s", lane, e.Destination), Fix: "a takeover may be in progress"})
	}
	if len(found) == 0 {
		found = x.overview.limitOfEntry(e, *failing)
	} else if e.Task != nil && len(found) == 1 && found[0].Code == "delivery-failing" {
		// A due retry also waits for its turn. An outage or a hold, however, is the effect of that error.
		if limit := x.overview.limitOfEntry(e, *failing); hasCode(limit, "limit-reached") {
			found = append(limit, found...)
		}
	}
	return append(x.overview.troublesOf(e), found...), nil
}

func (x *explainer) isHeld(destination string, lane int) bool {
	return slices.ContainsFunc(x.leases.Destinations, func(d store.DestinationStatus) bool {
		return d.Name == destination && slices.ContainsFunc(d.Leases, func(l store.LeaseStatus) bool { return l.Held() && l.Lanes.Has(lane) })
	})
}

// currentError returns the cause that delays an event, which need not be its destination's most common one.
func (x *explainer) currentError(e *store.Entry) []Finding {
	key, _ := x.queries.cfg.causeKey(e, x.overview.hidesResponses)
	for _, c := range x.overview.Causes.Causes {
		if awaitsDelivery(e.State) && !c.Queued && c.Destination == e.Destination && (hasError(e) && cmp.Or(c.key, c.id) == key || c.InFlight > 0 || c.Outage) {
			return []Finding{c.finding(x.overview.Status.Tasks)}
		}
	}
	return nil
}

// stateCommand returns the command that addresses the state of an event, or "". e is the event,
// or the one that blocks its key. If it is a copy, origin is its row in the adopted table.
func stateCommand(code string, e *store.Entry, origin string, x Explanation) string {
	where, id := rowFilter(e.Destination, e.Row, origin), e.Row
	if origin != "" {
		id = e.EventID
	}
	switch {
	case code == "needs_rebase":
		return "outrider rebase --dry-run"
	case code == "unmapped":
		return "outrider doctor"
	case code == "queued":
		return "outrider status"
	case e.Reason == store.ReasonClaimNeverExpires:
		return rowCommand("retry", e.Row)
	case code == "discarded" && x.Resend.Verdict != "impossible":
		return previewCommand("restore", where)
	case code == "excluded" && x.Resend.Verdict != "impossible":
		return previewCommand("replay", where)
	case e.State == store.Failed && x.Resend.Verdict != "impossible" && !x.Advice.NeedsReview() && !errtext.IsRechecked(e.Class):
		return previewCommand("redrive", where)
	case code == "failed", code == "blocked":
		return rowCommand("show", id)
	}
	return ""
}

func dueText(e store.Entry) string {
	if e.DueIn <= 0 {
		return "now"
	}
	return "in " + max(e.DueIn.Round(time.Second), time.Second).String()
}

func stateReason(e store.Entry) StateReason {
	due := dueText(e)
	switch e.State {
	case store.Published:
		if e.Delivery != store.DeliveryConfirmed {
			return StateReason{"published", "It is finished, but whether it was sent is not recorded."}
		}
		return StateReason{"published", "Its receiver reported success."}
	case store.Failed:
		if errtext.IsRechecked(e.Class) {
			return StateReason{"failed", "It is tried again automatically until the database accepts it." + lastErrorText(e)}
		}
		return StateReason{"failed", "It will not be retried automatically." + lastErrorText(e)}
	case store.Discarded:
		return StateReason{"discarded", "An operator discarded it." + lastErrorText(e)}
	case store.Excluded:
		if e.Reason == store.ReasonNotMatched {
			return StateReason{"excluded", "It was not matched: the destination's match filtered it out when a relay read it."}
		}
		return StateReason{"excluded", "It is not sent to this destination: " + e.Reason + "."}
	case store.InHand:
		if e.Reason == store.ReasonClaimNeverExpires {
			return StateReason{"publishing", "It is claimed, and the claim cannot expire. Unless another process is working on it, it needs a retry."}
		}
		return StateReason{"publishing", "It is claimed, and its outcome is not recorded yet." + lastErrorText(e)}
	case store.Waiting:
		return StateReason{"retry", "Its next attempt is due " + due + "." + lastErrorText(e)}
	case store.Scheduled:
		if e.Reason == store.ReasonMinAge {
			return StateReason{"scheduled", "It is younger than the mapping's min_age, and is due " + due + "."}
		}
		return StateReason{"scheduled", "It was delayed, and is due " + due + "."}
	case store.Pending:
		if _, blocked := e.Blocker(); blocked {
			return StateReason{"blocked", fmt.Sprintf("It waits for earlier events on key %q.", e.Key)}
		}
		return StateReason{"queued", "It is due, and waits to be claimed. If this persists, check the backlog and the destination's health."}
	}
	if e.Reason == store.ReasonNeedsRebase {
		return StateReason{"needs_rebase", "Whether it was delivered is unknown, because the stored positions are invalid. Delivery has stopped until the outbox is rebased."}
	}
	if e.Reason == store.ReasonWhere {
		return StateReason{"unmatched", "It is not sent while it does not meet the condition in the mapping's where. To send it, change the row or that condition." + lastErrorText(e)}
	}
	if e.Reason == store.ReasonExpired {
		return StateReason{"expired", "Its deadline in expires_at has passed, so it is not sent. Set a later deadline, or discard it." + lastErrorText(e)}
	}
	return StateReason{"unmapped", "The table mapping does not select it for delivery: " + e.Reason + "." + lastErrorText(e)}
}

func lastErrorText(e store.Entry) string {
	if e.Task == nil && cause.IsUnsent(e.Message) {
		return errorText(e, " It was deferred without an attempt, because of another event's error")
	}
	return errorText(e, " Last error")
}

// errorText returns a sentence with the stored error of an entry, or "". text is its start.
func errorText(e store.Entry, text string) string {
	if e.Class == "" && e.Message == "" || cause.IsRelease(e.Class, e.Message) {
		return ""
	}
	if text := cause.Interruption(e.Class, e.Message); text != "" {
		return " Its last run was " + text + "."
	}
	if !e.LastFailure.IsZero() {
		text += " " + words.Relative(e.LastFailure)
	}
	return text + ": " + cause.Describe(e.Class, e.Message)
}
