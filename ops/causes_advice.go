package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// causeAdvice is adviceFor for events that are retried automatically.
func causeAdvice(c Cause) Advice {
	a := Advice{"unknown", "Read the error, and repair its cause."}
	switch causeClass(c) {
	case sink.ClassAuth:
		a = Advice{"environment", "Access is denied. Repair the credentials or permissions."}
	case sink.ClassNoTarget:
		a = Advice{"environment", "The topic, queue or URL does not exist. Create it, or correct the route."}
	case sink.ClassSchema:
		a = Advice{"environment", "The schema is unavailable. Deploy it, or restore the registry."}
	case sink.ClassUnreachable, sink.ClassTimeout:
		a = Advice{"transient", "The destination is down or fails. Restore it, or the connection to it."}
	case sink.ClassThrottled:
		a = Advice{"transient", "The destination is overloaded, or a rate limit applies. Add capacity to it, or raise the limit."}
		if strings.HasPrefix(c.Error, "rate limit of ") {
			a.Text = "The relay's max_per_second applies (see outrider config explain). Raise it if the receiver allows, and reload the relays."
		}
	}
	if strings.HasPrefix(c.Error, "the handler deferred the task") {
		a = Advice{"transient", "The handler chose to run the task later. Act only if the delay is unintended."}
	}
	if c.hint != "" {
		a.Text += " Hint: " + c.hint + "."
	}
	return a
}

// causeClass prefers the HTTP status, because one class can stand for several remedies.
func causeClass(c Cause) sink.Class {
	status, isHTTP := strings.CutPrefix(c.Error, "the endpoint returned ")
	switch code := status[:min(len(status), 3)]; {
	case !isHTTP && c.Outage && c.Class == classDeferred:
		return sink.ClassUnreachable
	case !isHTTP:
	case code == "401", code == "403", code == "407":
		return sink.ClassAuth
	case code == "429":
		return sink.ClassThrottled
	case code == "408", strings.HasPrefix(code, "5"):
		return sink.ClassUnreachable
	}
	return sink.Class(c.Class)
}

// NextCommand returns the command to run after the cause is repaired, without the flags that
// select the source.
func (c Cause) NextCommand() string {
	if !c.Backoff {
		return "outrider status"
	}
	return "outrider retry --waiting" + commandOption("destination", c.Destination) + commandOption("class", c.Class)
}

func commandOption(name, value string) string {
	switch {
	case value == "":
		return ""
	case value[0] == '-':
		return " --" + name + "=" + shell.Quote(value)
	}
	return " --" + name + " " + shell.Quote(value)
}

// causeFindings reports the most common cause of each destination.
func causeFindings(report CauseReport) (findings []Finding) {
	for _, c := range report.Causes {
		if slices.ContainsFunc(findings, func(f Finding) bool { return f.Destination == c.Destination }) {
			continue
		}
		f := Finding{Code: "delivery-failing", Destination: c.Destination, Message: c.Text,
			Fix: c.Advice.Text + " Delivery then resumes automatically; to check: " + c.NextCommand()}
		if c.Backoff {
			f.Fix = c.Advice.Text + " Then end the wait for the next attempt: " + c.NextCommand()
		}
		if c.Outage {
			f.Severity = SeverityCritical
		}
		findings = append(findings, f)
	}
	for _, u := range report.Unknown {
		findings = append(findings, Finding{Code: "cause-unknown", Destination: u.Destination, Message: u.Reason, Fix: u.Fix})
	}
	return findings
}

// promoteCauses makes a cause critical if its destination has a critical finding, so that the
// cause is listed first.
func (r *DoctorReport) promoteCauses() {
	findings := r.Findings
	r.Findings = make([]Finding, 0, len(findings))
	for _, f := range findings {
		explains := func(o Finding) bool { return o.Destination == f.Destination && o.Severity == SeverityCritical }
		if f.Code == "delivery-failing" && slices.ContainsFunc(findings, explains) {
			f.Severity = SeverityCritical
		}
		r.Add(f)
	}
}

// lateFix advises more capacity only if no other finding can explain a delay.
func lateFix(destination string, status store.Status, findings []Finding, complete bool) string {
	const list = "; to see what is waiting: outrider list --where state:pending,waiting,publishing"
	for _, code := range []string{"relay-absent", "destination-unserved", "destination-paused", "delivery-failing",
		"breaker-open", "cause-unknown", "stuck-publishing", "keys-blocked"} {
		if slices.ContainsFunc(findings, func(f Finding) bool {
			return f.Code == code && (status.Workers || f.Destination == "" || f.Destination == destination)
		}) {
			return "resolve the finding " + code + list
		}
	}
	var backlog store.DestinationStatus
	if i := slices.IndexFunc(status.Destinations, func(d store.DestinationStatus) bool { return d.Name == destination }); i >= 0 {
		backlog = status.Destinations[i]
	}
	switch {
	case !complete:
		return "the cause could not be checked; resolve the finding check-failed" + list
	case backlog.Failed.N > 0 && backlog.BlockedKeys.N > 0:
		return "keys are blocked; resolve the finding failed-events first" + list
	case backlog.Publishing.N > 0 && backlog.Pending.N == 0:
		return "the backlog is in flight and has no result yet; check the destination's response times and rate limits" + list
	case status.Workers:
		return "no waiting task has an error; start or add workers" + list
	}
	return "no waiting event has an error; add relays, or raise their limits" + list
}

// withCause adds the current cause to the reasons that stop a lane, or a note if it is unknown.
func (x *explainer) withCause(ctx context.Context, reasons []StateReason, failing *store.Entry) []StateReason {
	if x.causes == nil {
		report, err := x.queries.Causes(ctx, CausesRequest{})
		x.noteUnread("Current errors", err)
		x.causes = &report
	}
	for _, u := range x.causes.Unknown {
		if note := "Destination " + u.Destination + ": " + u.Reason; u.Destination == failing.Destination && !slices.Contains(x.notes, note) {
			x.notes = append(x.notes, note)
		}
	}
	if reason, ok := causeReason(*x.causes, failing); ok {
		return append(reasons, reason)
	}
	return reasons
}

// causeReason returns the cause that explains the delay of an event. failing is the event, or
// the one that blocks its key.
func causeReason(report CauseReport, failing *store.Entry) (StateReason, bool) {
	id := cause.ID(failing.Message)
	for _, c := range report.Causes {
		if c.Destination == failing.Destination && (hasError(failing) && c.id == id || c.InFlight > 0 || c.Outage) {
			return StateReason{"failing", "The destination has " + c.Text + ". " + c.Advice.Text}, true
		}
	}
	return StateReason{}, false
}
