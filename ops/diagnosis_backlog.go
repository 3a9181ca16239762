package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// backlogReasons reports the rows of a destination that need an operator.
func (o Overview) backlogReasons(d DestinationStatus) (reasons []Finding) {
	counted := func(code string, n store.Count, singular, plural, rest string) Finding {
		return Finding{Code: code, Destination: d.Name, Message: rowsText(n, d.Name, o.Status.Tasks, singular, plural) + " " + rest}
	}
	if d.Failed.N > 0 {
		f := counted("failed-events", d.Failed, "has", "have", "failed")
		if o.Status.Tasks {
			f.Message = tasksText(d.Failed, o.failedTypes(d.Failed), "has", "have") + " failed" + heldKeysText(d)
		}
		reasons = append(reasons, o.describeFailures(f, d.Failed))
	}
	reasons = slices.Concat(reasons, o.heldTypeReasons(d), heldGroupReasons(d), scheduleReasons(d))
	if d.Expired.N > 0 {
		reasons = append(reasons, counted("rows-expired", d.Expired, "is", "are", "past expires_at; expired rows are neither sent nor cleaned up").
			remedy("set a later deadline, or discard them", o.discardCommand("state:expired")))
	}
	if d.Stuck.N > 0 && !slices.ContainsFunc(o.Status.Conditions, Finding.holdsSlot) && !hasCode(o.Status.Conditions, "stuck-publishing") { // that one names the rows that need a retry
		f := counted("stuck-publishing", d.Stuck, "is", "are", "claimed by a process that has stopped")
		if hasCode(o.relayReasons(), "relay-absent") {
			f.Because = "relay-absent"
		}
		reasons = append(reasons, f.remedy("a running relay or worker takes them over when the claim expires; to see them", "outrider list --state publishing"))
	}
	if d.BlockedKeys.N > 0 && d.OldestBlockedSeconds > DefaultMaxAge.Seconds() { // a key is also blocked during an ordinary retry
		f := Finding{Code: "keys-blocked", Destination: d.Name,
			Message: fmt.Sprintf("%s of the keys for %s have been blocked for up to %v", countText(d.BlockedKeys), d.Name, wholeSeconds(d.OldestBlockedSeconds))}.
			remedy("repair the cause, and the keys continue; to see the causes", "outrider failures")
		switch conditions := o.Status.Conditions; {
		case d.Failed.N > 0:
			f = f.remedy("repair the cause, then redrive or discard only the FAILED events; to see the causes", f.Next)
		case d.Waiting.N > 0:
		case hasCode(conditions, "stuck-publishing"):
			f.Because = "stuck-publishing"
			f = f.remedy("resolve the finding stuck-publishing; to see the claimed rows", "outrider list --state publishing")
		case d.Publishing.N > 0 && !hasCode(conditions, "unmapped-status"): // there is nothing to repair or to discard
			f.Message = fmt.Sprintf("%s of the keys for %s wait for an event that is in flight; the oldest waiting event is %v old", countText(d.BlockedKeys), d.Name, wholeSeconds(d.OldestBlockedSeconds))
			f = f.remedy("each key continues when that event is acknowledged; to see those events", "outrider list --state publishing")
		}
		reasons = append(reasons, f)
	}
	return reasons
}

// heldKeysText names the consequence of FAILED tasks that hold unique keys, if there are any.
func heldKeysText(d DestinationStatus) string {
	switch n := (store.Count{N: d.FailedUnique, Estimate: d.Failed.Estimate}); n.N {
	case 0:
		return ""
	case 1:
		return " (" + countText(n) + " holds a unique key, so new tasks with it are dropped)"
	default:
		return " (" + countText(n) + " hold unique keys, so new tasks with these are dropped)"
	}
}

// replayExcluded previews the events that predate a destination, and not those that it filtered out.
func replayExcluded(destination, terms string) string {
	return previewCommand("replay"+commandOption("destination", destination), "state:excluded delivery:not_delivered"+terms)
}

// describeFailures adds the main cause, and its remedies if all FAILED rows of the destination have that one.
func (o Overview) describeFailures(f Finding, failed store.Count) Finding {
	f = f.remedy("find the causes, then redrive or discard them", "outrider failures")
	if o.onlySuperseded(failed) {
		f.Errors = o.failedTaskErrors(f.Message)
		return f.remedy(supersededAdvice.Remedy, o.discardCommand("state:failed"))
	}
	i := slices.IndexFunc(o.Failures.Groups, func(g FailureGroup) bool { return g.Destination == f.Destination && g.Count == failed })
	if i < 0 {
		f.Message += o.mainCause(f.Destination, failed)
		f.Summary = f.Message // an error can contain a semicolon
		if o.Status.Tasks {
			f.Errors = o.failedTaskErrors(f.Message)
		}
		if len(o.Failures.Groups) > 0 && hasCode(o.Status.Conditions, "rows-isolated") &&
			!slices.ContainsFunc(o.Failures.Groups, func(g FailureGroup) bool { return !errtext.IsDatabaseClass(g.Class) }) {
			f.Because = "rows-isolated"
			return f.remedy("resolve the finding rows-isolated; to see the errors", f.Next)
		}
		if slices.ContainsFunc(o.Failures.Groups, func(g FailureGroup) bool { return g.Advice.OneAtATime() }) {
			return f.remedy("find the causes; a task may crash the application, so retry those that lost their connection one at a time", f.Next)
		}
		return f
	}
	g := o.Failures.Groups[i]
	if errtext.IsDatabaseClass(g.Class) { // the database's text can quote the row; rows-isolated has it, unless it is masked
		g.Message = ""
		if hasCode(o.Status.Conditions, "rows-isolated") {
			f.Because = "rows-isolated"
		}
	}
	shown := cause.Summary(g.Message)
	if o.Status.Tasks {
		shown = cause.Detail(handlerError(g.Class, g.Message, o.hidesResponses))
	}
	if text := o.briefFailure(g); text != "" {
		f.Summary = f.Message + ": " + text
	}
	if text := cause.Describe(g.Class, shown); text != "" {
		f.Message += fmt.Sprintf("; row %s has the error %s", cmp.Or(g.OriginRow, g.Row), text)
	}
	f.Target, f.Limit, f.Since = g.Advice.Target, g.Advice.Limit, g.FirstSeen
	if errtext.IsRechecked(g.Class) {
		f.Fix, f.Remedy = g.Advice.Text, g.Advice.Remedy
		return f
	}
	where := "state:failed " + FilterTerm("destination", g.Destination)
	if failed.N == 1 {
		where = rowFilter(g.Destination, g.Row, g.OriginRow)
	}
	if g.Advice.OneAtATime() {
		f.Remedy, f.Next = g.Advice.Remedy, "outrider list"+commandOption("where", where)
		f.Fix = g.Advice.Text + " To retry one: " + rowCommand("retry", g.Row) + "; to list them: " + f.Next
		return f
	}
	f.Fix = g.Advice.Text + " To redrive: " + previewCommand("redrive", where)
	if failed.N == 1 && g.Advice.Category == "data" {
		f.Fix += "; to see the payload and the response: " + rowCommand("show", g.Row) + "; to correct the payload: " + editCommand(where)
	}
	f.Fix += "; to discard: " + o.discardCommand(where) + "; for details: " + f.Next
	if g.Advice.Remedy == "" || strings.HasPrefix(g.Message, cause.NotMapped) { // the causes are mixed, or a redrive would fail again
		f.Remedy = cmp.Or(g.Advice.Remedy, "repair the cause, then redrive or discard them")
		return f
	}
	f.Remedy = g.Advice.Remedy + ", then redrive"
	if g.Advice.NeedsReview() {
		f.Remedy += ", or else discard"
	}
	switch {
	case failed.N == 1 && g.Advice.Category == "data":
		f.Next = rowCommand("show", g.Row)
	case g.Type == "" && (g.Advice.Category == "data" || g.Advice.Category == "unknown"): // the types can need different remedies
		f.Next = "outrider failures --by type,cause"
	case !o.NoOpsTables:
		f.Next = previewCommand("redrive", where)
	}
	return f
}

// lateReasons reports the SLAs that are exceeded. Each refers to the first of causes that can explain it,
// or to a finding that it adds.
func (o Overview) lateReasons(causes []Finding) (reasons []Finding) {
	for _, age := range o.SLA.Ages {
		if !age.Breached {
			continue
		}
		what := "the oldest event" + ofType(age.Type) + " for " + age.Destination
		if o.Status.Tasks {
			what = "the oldest task" + ofType(age.Type)
		}
		limit := secondsToDuration(age.MaxAgeSeconds)
		f := Finding{Code: "sla-exceeded", Destination: age.Destination, Type: age.Type, Limit: "sla.max_age: " + limit.String(),
			Message: fmt.Sprintf("%s has waited %v, beyond its SLA of %v", what, wholeSeconds(age.AgeSeconds), limit)}
		var d DestinationStatus
		if i := slices.IndexFunc(o.Status.Destinations, func(d DestinationStatus) bool { return d.Name == age.Destination }); i >= 0 {
			d = o.Status.Destinations[i]
		}
		var added []Finding
		f.Because, added = o.causeOfDelay(age, d, causes)
		for _, c := range added {
			if !slices.Contains(reasons, c) {
				reasons = append(reasons, c)
			}
		}
		advice := o.unknownDelay(d, age.Type)
		if f.Because != "" {
			advice = "resolve the finding " + f.Because
		}
		reasons = append(reasons, f.remedy(advice+"; to see what is waiting", listUndelivered(age.Destination)))
	}
	return reasons
}

// causeOfDelay returns the code of the finding that explains an exceeded SLA, or "". added has the
// findings that are reported only for a delay: a limit, and an error that is not the most common one.
func (o Overview) causeOfDelay(age SLAAge, d DestinationStatus, causes []Finding) (code string, added []Finding) {
	explains := func(c Finding) bool {
		if c.Code == "retries-starved" { // it delays only its own tasks
			return !hasCode(causes, "breaker-open") && c.concerns(age.Type) && time.Since(c.Since).Seconds() > age.MaxAgeSeconds
		}
		return o.delays(c, d, age.Type)
	}
	if i := slices.IndexFunc(causes, explains); i >= 0 {
		code = causes[i].Code
	}
	if i := o.Causes.ofType(age.Type); code == "delivery-failing" && o.Status.Tasks && age.Type != "" && i > 0 {
		own := o.Causes.Causes[i].finding(true)
		own.Type = age.Type
		added = append(added, own)
	}
	if limit, ok := o.limitOf(age, code); ok {
		limit.Summary = limit.Message // its details locate the cause
		if code != "retries-starved" && (code != "delivery-failing" || !o.isFailing(limit.Type)) {
			code = limit.Code
		}
		added = append(added, limit)
	}
	for _, f := range o.Causes.Limits {
		if f.Code == "cause-unknown" && f.Destination == age.Destination { // no other cause explains rows that appeared old
			f.Summary = f.Message
			added = append(added, f)
		}
	}
	return code, added
}

// isFailing reports whether a current error can delay the rows of a type. That of an event also delays other types with its key.
func (o Overview) isFailing(rowType string) bool {
	return !o.Status.Tasks || o.Causes.ofType(rowType) >= 0
}

// delays reports whether a reason can keep a destination's rows of a type waiting.
func (o Overview) delays(f Finding, d DestinationStatus, rowType string) bool {
	switch f.Code {
	case "destination-renamed", "pause-unconfirmed", "relays-differ", "operation-stopped", "capture-inactive", "capture-lag", "connections-refused", "task-suspected":
		return false
	case "failed-events":
		return f.Destination == d.Name && d.BlockedKeys.N > 0
	case "delivery-failing":
		if !o.isFailing(rowType) {
			return false
		}
	case "destination-paused":
		if slices.ContainsFunc(o.Pauses, func(p DestinationPause) bool { return p.Destination == f.Destination && !p.Scope.Stops(rowType) }) {
			return false
		}
	case "type-unserved", "type-held", "group-held":
		return rowType == "" || rowType == f.Type
	case "task-running-long":
		return f.Severity != SeverityInfo && (rowType == "" || rowType == f.Type)
	}
	// The pause of a task worker has that worker's name.
	return reasonRank(f.Code) < reasonRank("sla-exceeded") && (f.Destination == "" || f.Destination == d.Name || o.Status.Tasks)
}

// limitOf returns the limit that keeps the rows of an exceeded SLA waiting, unless another cause accounts for it.
func (o Overview) limitOf(age SLAAge, otherCause string) (Finding, bool) {
	for _, f := range o.Causes.Limits {
		late := f.Type == age.Type || f.Type == "" || age.Type == "" && !f.Since.IsZero() && time.Since(f.Since).Seconds() > age.MaxAgeSeconds
		repeatsError := f.Code == "receiver-slow" || f.Code == "worker-waiting"
		independent := otherCause == "" || otherCause == "task-running-long" || otherCause == "retries-starved" || otherCause == "delivery-failing" && !repeatsError ||
			otherCause == "keys-blocked" && isRelayRate(f) || // an event that waits for the rate blocks its key
			f.Type != "" && slices.Contains([]string{"stuck-publishing", "rows-isolated", "unmapped-status"}, otherCause) // these delay no other task
		if f.Destination == age.Destination && late && independent && f.Code != "host-backlog" { // errorReasons has that
			return f, true
		}
	}
	return Finding{}, false
}

func isRelayRate(f Finding) bool { return strings.HasPrefix(f.Limit, "max_per_second:") }

// isNamedRate reports whether an error is only the relay's own rate limit, which another finding names instead.
func (o Overview) isNamedRate(c Cause) bool {
	ofHost := func(f Finding) bool { return f.Code == "host-backlog" && f.Destination == c.Destination }
	late := func(age SLAAge) bool {
		f, _ := o.limitOf(age, "")
		return age.Breached && age.Destination == c.Destination && isRelayRate(f)
	}
	return strings.HasPrefix(c.Error, cause.RateLimit) && (slices.ContainsFunc(o.Causes.Limits, ofHost) || slices.ContainsFunc(o.SLA.Ages, late))
}

// unknownDelay is the advice for a delay without a cause.
func (o Overview) unknownDelay(d DestinationStatus, rowType string) string {
	if o.Status.Tasks && len(o.Status.Processes) == 0 && d.Publishing.N == 0 {
		return "no task is running, and no worker has reported; start a worker, or read its log"
	}
	for _, f := range o.Causes.Interrupted {
		if !f.Until.IsZero() && f.concerns(rowType) {
			return "wait, or restart the application if a handler hangs: " + f.Message
		}
	}
	for _, f := range o.Status.Conditions {
		if f.Code == "task-snoozing-long" && f.concerns(rowType) { // after a failed attempt, a snoozed task counts as waiting
			return "check what the handler of the snoozing task waits for"
		}
	}
	if o.Status.Tasks {
		return cmp.Or(o.Causes.Unmeasured, "the cause is unknown, because the workers report no error and no reason to wait (docs/runbook/task-not-started.md)")
	}
	return cmp.Or(o.Causes.Unmeasured, "the cause is unknown, because the latest samples show no error and no limit")
}

// concerns reports whether a finding can apply to a type. An empty type stands for several.
func (f Finding) concerns(rowType string) bool {
	return f.Type == "" || rowType == "" || f.Type == rowType
}
