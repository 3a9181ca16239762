package ops

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// reasonOrder lists the codes of Overview.Reasons, cause before symptom. The empty string stands
// for the codes that are not listed.
var reasonOrder = []string{
	"position-invalid", "capture-rejects-writes", "capture-lost", "table-locked", "read-only", "capture-missing",
	"privileges-missing", "old-transaction", "updates-slow", "renewals-slow", "application-unresponsive", "database-failing", "", "gap-limit", "rows-missed",
	"relay-absent", "worker-absent", "destination-paused", "destination-renamed", "destination-unserved", "type-unserved",
	"other-publisher", "pause-unconfirmed", "relays-differ", "task-suspected", "retries-starved", "delivery-failing", "breaker-open", "type-held", "group-held", "times-in-future", "cause-unknown",
	"outcome-unrecorded", "handler-overdue", "host-backlog", "key-busy", "limit-reached", "worker-waiting", "receiver-slow",
	"operation-stopped", "rows-isolated", "unmapped-status", "failed-events", "batch-stuck", "stuck-publishing", "keys-blocked", "task-running-long",
	"connections-refused", "relay-stopped", "capture-inactive", "capture-lag", "check-failed", "sla-exceeded", "failure-handler-missing", "endpoint-schedules-unread", "schedule-failing", "schedule-overdue",
	"task-snoozing-long", "tasks-interrupted", "schedule-paused", "schedule-undeclared", "schedule-skipping", "events-young", "published-elsewhere", "ids-repeated", "table-unserved", "rows-uncommitted",
	"capture-unverified", "capture-owner-denied", "rows-expired", "archive-failed", "cleanup-failed", "type-excluded", "events-missed", "matches-differed", "events-filtered", "rows-discarded",
	"replay-running",
}

// unfounded has the findings for which a cause leaves no evidence. For example, a relay that cannot
// write looks as if it had stopped.
var unfounded = map[string][]string{
	"read-only":    {"relay-absent", "worker-absent", "relay-stopped", "destination-unserved", "stuck-publishing", "cause-unknown"},
	"table-locked": {"relay-absent", "worker-absent", "relay-stopped", "destination-unserved", "stuck-publishing", "cause-unknown", "database-failing"},
	"position-invalid": {"relay-absent", "relay-stopped", "destination-unserved", "stuck-publishing", "cause-unknown",
		"sla-exceeded", "pause-unconfirmed", "capture-inactive", "cleanup-failed", "cleanup-late", "gaps-open", "rows-missed", "database-failing"},
	"worker-absent": {"cause-unknown"},
	"updates-slow":  {"cause-unknown"},
	"renewals-slow": {"destination-unserved", "cause-unknown"},

	"application-unresponsive": {"relay-absent", "relay-stopped", "destination-unserved", "cause-unknown"},
}

// symptoms has, for some codes, the causes from which they follow if the destination is the same.
var symptoms = map[string][]string{"breaker-open": {"delivery-failing"}, "keys-blocked": {"delivery-failing", "failed-events", "host-backlog", "key-busy", "limit-reached"},
	"events-filtered": {"events-missed", "type-excluded"}}

// Reasons is the diagnosis of a table: why its events or tasks are late, undelivered or at risk of
// either, cause before symptom. A report that cannot be read is itself a reason.
// Each message names its destination. The commands in a reason lack the flags that select the table.
func (o Overview) Reasons() []Finding { return omitUnfounded(o.allReasons()) }

// allReasons includes the unfounded ones, which apply if the operator ignores their cause.
func (o Overview) allReasons() []Finding {
	reasons := slices.Concat(o.tableReasons(), o.relayReasons(), o.pauseReasons(), o.errorReasons(), o.operationReasons(), o.Status.Batches.reasons())
	for _, d := range o.Status.Destinations {
		reasons = append(reasons, o.backlogReasons(d)...)
		reasons = append(reasons, scheduleStateReasons(d)...)
	}
	if err := o.incomplete(); err != nil {
		reasons = append(reasons, Finding{Code: "check-failed", Message: "the diagnosis is incomplete: " + err.Error(),
			Fix: cmp.Or(outrider.Hint(err), "correct this error; a server must have this version, and a role needs the privileges of a viewer"), Next: "outrider doctor"})
	}
	slices.SortStableFunc(reasons, CompareReasons)
	reasons = append(reasons, o.lateReasons(omitUnfounded(reasons))...)
	slices.SortStableFunc(reasons, CompareReasons)
	foldRepeatedWaits(reasons)
	for i, f := range reasons {
		if j := slices.IndexFunc(reasons, f.followsFrom); j >= 0 {
			f.Because = reasons[j].Code
		}
		reasons[i] = f.completed()
	}
	return reasons
}

func (f Finding) followsFrom(c Finding) bool {
	switch f.Code {
	case "task-running-long": // the limit names the task that holds the slot
		return c.Code == "limit-reached" && (c.Next == f.Next || f.Severity == SeverityInfo)
	case "delivery-failing", "breaker-open": // nothing retries these tasks
		if c.Code == "worker-absent" {
			return true
		}
	case "retries-starved": // no new task starts either
		return c.Code == "worker-absent" || c.Code == "breaker-open" || c.Code == "destination-paused"
	case "schedule-skipping":
		return c.Code == "task-running-long" && c.Type == f.Type
	}
	return c.Destination == f.Destination && slices.Contains(symptoms[f.Code], c.Code)
}

// CompareReasons orders findings as Overview.Reasons does, to combine those of several tables.
func CompareReasons(a, b Finding) int { return reasonRank(a.Code) - reasonRank(b.Code) }

func reasonRank(code string) int {
	if i := slices.Index(reasonOrder, code); i >= 0 {
		return i
	}
	return slices.Index(reasonOrder, "")
}

func (o Overview) incomplete() error { return errors.Join(o.ReportErr, o.CausesErr) }

func omitUnfounded(findings []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool {
		return slices.ContainsFunc(findings, func(cause Finding) bool { return slices.Contains(unfounded[cause.Code], f.Code) })
	})
}

func hasCode(findings []Finding, code string) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Code == code })
}

// remedy completes a finding whose fix is one command. The action can end with "; to" and the command's purpose.
func (f Finding) remedy(action, command string) Finding {
	f.Fix, f.Next = action+": "+command, command
	f.Remedy, _, _ = strings.Cut(action, "; to ")
	return f
}

// Sentence describes a reason and its fix in full, for a reader who does not see its code.
func (f Finding) Sentence() string {
	text := f.Message + "; " + f.Fix
	return strings.ToUpper(text[:1]) + text[1:]
}

// Brief returns one line for the cause and one for its remedy, to which Next leads. Message and Fix
// have their main point first, and the details after a semicolon. A Fix that ends with a semicolon
// ends with SQL statements, and is never shortened, because all of them are needed.
func (f Finding) Brief() (cause, remedy string) {
	const maxFixWords = 20
	if remedy = f.Fix; len(strings.Fields(remedy)) > maxFixWords && !strings.HasSuffix(remedy, ";") {
		remedy = firstClause(remedy)
	}
	return cmp.Or(f.Summary, firstClause(f.Message)), cmp.Or(f.Remedy, remedy)
}

// clauseEnd matches the semicolon that ends a clause, and the users' text in which one does not:
// a quoted value, a filter, or a reason in parentheses.
var clauseEnd = regexp.MustCompile(`"(?:\\.|[^"\\])*"| '[^']*'|\(.*?\)|; `)

func firstClause(text string) string {
	for _, at := range clauseEnd.FindAllStringIndex(text, -1) {
		if text[at[0]] == ';' {
			return text[:at[0]]
		}
	}
	return text
}

// briefError shortens an error for Finding.Summary. It first drops the outer parts of a wrapped error.
func briefError(text string) string {
	const maxWords = 15
	for len(strings.Fields(text)) > maxWords {
		_, inner, wrapped := strings.Cut(text, ": ")
		if !wrapped || len(strings.Fields(inner)) < 4 {
			return strings.Join(strings.Fields(text)[:maxWords], " ") + "…"
		}
		text = inner
	}
	return text
}

// rowsText returns a text such as "32 events for billing have". Tasks have no destination of their own.
func rowsText(n store.Count, destination string, tasks bool, singular, plural string) string {
	noun, suffix := "event", " for "+destination
	if tasks {
		noun = "task"
	}
	if tasks || destination == "" {
		suffix = ""
	}
	if n.N == 1 && !n.Estimate {
		return "1 " + noun + suffix + " " + strings.TrimSpace(singular)
	}
	return countText(n) + " " + noun + "s" + suffix + " " + strings.TrimSpace(plural)
}
