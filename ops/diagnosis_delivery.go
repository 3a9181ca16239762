package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// tableReasons returns what affects all destinations of a table.
func (o Overview) tableReasons() []Finding {
	s := o.Status
	reasons := slices.Clone(s.Conditions)
	if s.NeedsRebase && !hasCode(reasons, "position-invalid") {
		reasons = append(reasons, Finding{Code: "position-invalid", Message: "the database was restored or moved, and relays cannot start until it is rebased"}.
			remedy("stop the relays, and preview the rebase", "outrider rebase --dry-run"))
	}
	if s.Capture != nil && s.Capture.Problem != nil {
		reasons = append(reasons, *s.Capture.Problem)
	}
	commands := map[string]string{"position-invalid": "outrider rebase --dry-run", "capture-lost": "outrider capture resync",
		"rows-missed": "outrider rebase --force --dry-run", "stuck-publishing": "outrider list --state publishing", "rows-isolated": "outrider failures"}
	for i, f := range reasons {
		if f.Code == "position-invalid" && !strings.Contains(f.Fix, "outrider rebase") { // SQLite has another procedure
			reasons[i].Next = "outrider doctor"
		} else if f.Severity != SeverityInfo {
			reasons[i].Next = cmp.Or(f.Next, commands[f.Code], "outrider doctor")
		}
	}
	return reasons
}

// relayReasons reports what no relay serves. checkWorkers does the same for tasks.
func (o Overview) relayReasons() (reasons []Finding) {
	if o.Status.Tasks {
		return nil
	}
	running := slices.ContainsFunc(o.Status.Relays, func(r RelayStatus) bool { return !r.Gone })
	var waiting []string
	for _, d := range o.Status.Destinations {
		backlog := d.undelivered()
		held := slices.ContainsFunc(d.Leases, func(l LeaseStatus) bool { return l.Held })
		if running && !held || !running && d.Unconfigured && backlog.N > 0 {
			reasons = append(reasons, o.unservedReason(d))
		} else if backlog.N > 0 {
			waiting = append(waiting, countText(backlog)+" for "+d.Name)
		}
	}
	if running {
		return reasons
	}
	stopped := Finding{Code: "relay-stopped", Message: "no relay is running"}
	if len(waiting) > 0 {
		stopped = Finding{Code: "relay-absent", Message: "no relay is running, and events are waiting; the backlog is " + strings.Join(waiting, ", ")}
	}
	stopped = stopped.remedy("start a relay, or check that the running one uses this database", RunCommand)
	if slices.ContainsFunc(o.Status.Destinations, DestinationStatus.hasInheritedFailures) { // failed-events has the next command
		stopped.Remedy, stopped.Next = "resolve the FAILED events first, or newer ones overtake them; then start a relay", ""
		stopped.Fix = stopped.Remedy
	}
	return append(reasons, stopped)
}

// RunCommand is the Finding.Next that starts a relay. Only the caller knows its flags.
const RunCommand = "outrider run"

func (o Overview) unservedReason(d DestinationStatus) Finding {
	retire := "outrider retire " + shell.Quote(d.Name) + " --dry-run"
	f := Finding{Code: "destination-unserved", Destination: d.Name,
		Message: "no running relay serves " + d.Name + ", so its events are neither delivered nor cleaned up",
		Fix:     "add it to a relay's configuration, or retire it: " + retire}
	if d.Unconfigured {
		f.Message += "; this configuration does not define it"
		if hasCode(o.Status.Conditions, "destination-renamed") { // its events must be sent before it is retired
			f.Because = "destination-renamed"
		}
	}
	if backlog := d.undelivered(); backlog.N > 0 {
		f.Message += "; its backlog is " + countText(backlog)
		f.Next = listUndelivered(d.Name)
	}
	if !o.CanRetire {
		f.Fix = "add it to a relay's configuration, or run " + retire + " with a database connection"
	} else if d.Unconfigured && f.Next != "" { // the list would lead to a retry, which no relay performs
		f.Next = retire
	}
	return f
}

// pauseReasons reports each pause, and each process that has not confirmed it.
func (o Overview) pauseReasons() (reasons []Finding) {
	for _, p := range o.Pauses {
		subject, argument := "delivery to "+p.Destination, shell.Quote(p.Destination)
		if p.Destination == AllWorkers {
			subject, argument = "every worker", "--all-workers"
		}
		f := Finding{Code: "destination-paused", Destination: p.Destination, Since: p.At,
			Message: fmt.Sprintf("%s was paused by %s %s (%s)", subject, p.By, words.Relative(p.At), cmp.Or(p.Reason, "no reason was given"))}
		c := p.Confirmation
		if !c.Confirmed {
			f.Message += ", but the pause is not confirmed"
		}
		if others := p.Scope.Remainder(); others != "" {
			f.Message += ", while " + others
		}
		if c.Unknown != "" {
			f.Message += "; " + c.Unknown
		}
		reasons = append(reasons, f.remedy("when that reason no longer applies, resume it", "outrider resume "+argument))
		for _, u := range c.Unconfirmed {
			reasons = append(reasons, Finding{Code: "pause-unconfirmed", Destination: p.Destination, Relay: u.Name, Message: u.String(), Fix: u.Fix})
		}
	}
	return reasons
}

// errorReasons reports the most common current error of each destination.
func (o Overview) errorReasons() (reasons []Finding) {
	for _, c := range o.Causes.Causes {
		if !o.isNamedRate(c) && !slices.ContainsFunc(reasons, func(f Finding) bool { return f.Destination == c.Destination }) {
			f := c.finding(o.Status.Tasks)
			if o.Status.Tasks {
				f.Errors = o.Causes.otherErrors()
			}
			reasons = append(reasons, f)
		}
	}
	for _, b := range o.Breakers.Destinations {
		if b.Open > 0 {
			reasons = append(reasons, Finding{Code: "breaker-open", Destination: b.Destination, Next: "outrider doctor",
				Message: fmt.Sprintf("the circuit breaker of %s has been open for %v in %d of %d processes: %s", b.Destination, wholeSeconds(b.DownSeconds), b.Open, b.Relays, b.Error),
				Fix:     "repair the cause of that error; delivery resumes automatically"})
		}
	}
	for _, u := range o.Causes.Unknown {
		reasons = append(reasons, Finding{Code: "cause-unknown", Destination: u.Destination, Message: u.Reason, Fix: u.Fix, Remedy: u.Fix, Next: "outrider doctor"})
	}
	for _, f := range o.Causes.Limits {
		if f.Code == "host-backlog" { // unlike other limits, it is reported before an SLA is exceeded
			reasons = append(reasons, f)
		}
	}
	return slices.Concat(reasons, o.Causes.Unserved, o.Causes.Starved, o.Causes.Interrupted)
}

func (c Cause) finding(tasks bool) Finding {
	subject := c.subject(tasks)
	resumes := " Delivery then resumes automatically"
	if tasks {
		resumes = " The tasks then run again automatically"
	}
	brief := cmp.Or(c.Detail, briefError(c.Error))
	f := Finding{Code: "delivery-failing", Destination: c.Destination, Next: "outrider failures",
		Message: subject + ": " + cause.Describe(c.Class, c.shownError()), Summary: subject + ": " + cause.Describe(c.Class, brief),
		Target: c.Advice.Target, Relay: c.Relay, Limit: c.Advice.Limit, Since: c.Since, Until: c.Until,
		Fix: c.Advice.Text + resumes + "; to check: " + c.NextCommand(), Remedy: c.Advice.Remedy}
	if c.Class == cause.Deferred { // this class says only that no attempt was used
		f.Summary = subject + ": " + cause.Display(brief)
	}
	if c.Relay != "" {
		f.Summary += " (only in " + c.Relay + ")"
	}
	if c.Backoff {
		f.Fix = c.Advice.Text + " Then end the wait for the next attempt: " + c.NextCommand()
	}
	if c.Backoff && time.Until(c.Until) > shortWait {
		f.Remedy += ", then end the wait of " + words.Age(time.Until(c.Until)) + ": " + c.NextCommand()
	}
	if c.Waiting > 0 && c.Row != "" { // the error of a row that is retried in memory is not stored
		f.Fix += "; for the whole error: " + rowCommand("show", c.Row)
		if isRedirect(c.Error) { // only that has the new address
			f.Next = rowCommand("show", c.Row)
		}
	}
	if c.Ended {
		f.Severity = SeverityInfo
		f.Next = ""
		f.Remedy = "nothing"
		if c.Backoff {
			f.Remedy += "; to end the wait of " + words.Age(time.Until(c.Until)) + ": " + c.NextCommand()
		}
		f.Fix = f.Remedy
	}
	if c.Queued {
		f.Severity, f.Next, f.Fix = SeverityInfo, "", c.Advice.Text
	}
	if c.Outage {
		f.Severity = SeverityCritical
	}
	return f
}

// operationReasons reports the unfinished operations that no process runs. They prevent another
// redrive of their events. It also names the running replays.
func (o Overview) operationReasons() (reasons []Finding) {
	for _, op := range o.Operations {
		problem := "is unfinished, and no process is running it"
		switch {
		case op.State.Runnable() && op.Runner != "":
			if op.Verb == VerbReplay {
				reasons = append(reasons, Finding{Code: "replay-running", Fix: "nothing; to follow it: outrider ops show " + op.ID,
					Message: fmt.Sprintf("replay %s is running, with %d of %d remaining", op.ID, op.Progress.Remaining(), op.Events)})
			}
			continue
		case op.State == OperationPaused:
			problem = "is paused (" + cmp.Or(op.StopReason, "no reason was given") + ")"
		case op.State == OperationAwaitingApproval:
			problem = "awaits approval"
		}
		reasons = append(reasons, Finding{Code: "operation-stopped", Message: fmt.Sprintf("%s %s %s", op.Verb, op.ID, problem)}.
			remedy("review it", "outrider ops show "+op.ID))
	}
	return reasons
}

// hasInheritedFailures reports FAILED rows of a destination that no relay has served yet. They block no key.
func (d DestinationStatus) hasInheritedFailures() bool {
	return d.Failed.N > 0 && !slices.ContainsFunc(d.Leases, func(l LeaseStatus) bool { return l.Epoch != "0" })
}

func (d DestinationStatus) undelivered() store.Count {
	return d.Pending.Add(d.Publishing).Add(d.Waiting)
}

func listUndelivered(destination string, terms ...string) string {
	return "outrider list" + commandOption("where", "state:pending,waiting,publishing "+strings.Join(append(terms, FilterTerm("destination", destination)), " "))
}

func countText(c store.Count) string {
	if c.Estimate {
		return fmt.Sprint("at least ", c.N)
	}
	return fmt.Sprint(c.N)
}

func wholeSeconds(seconds float64) time.Duration {
	return secondsToDuration(seconds).Round(time.Second)
}
