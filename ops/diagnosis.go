package ops

import (
	"errors"
	"slices"
	"strings"
)

// reasonOrder lists the codes of Overview.Reasons, cause before symptom. The empty string stands
// for the codes that are not listed.
var reasonOrder = []string{
	"position-invalid", "capture-rejects-writes", "capture-lost", "table-locked", "read-only", "capture-missing",
	"privileges-missing", "old-transaction", "database-failing", "", "gap-limit", "rows-missed",
	"relay-absent", "worker-absent", "destination-paused", "destination-renamed", "destination-unserved", "type-unserved",
	"pause-unconfirmed", "relays-differ", "delivery-failing", "breaker-open", "type-held", "group-held", "times-in-future", "cause-unknown",
	"key-busy", "limit-reached", "receiver-slow",
	"operation-stopped", "rows-isolated", "unmapped-status", "failed-events", "keys-blocked", "stuck-publishing", "task-running-long",
	"connections-refused", "relay-stopped", "capture-inactive", "capture-lag", "check-failed", "sla-exceeded", "schedule-failing", "schedule-overdue",
	"schedule-paused", "schedule-skipping",
	"capture-unverified", "capture-owner-denied", "rows-expired", "archive-failed", "cleanup-failed", "events-excluded", "events-filtered", "rows-discarded",
}

// unfounded has the findings for which a cause leaves no evidence. For example, a relay that cannot
// write looks as if it had stopped.
var unfounded = map[string][]string{
	"read-only":    {"relay-absent", "relay-stopped", "destination-unserved", "stuck-publishing", "cause-unknown"},
	"table-locked": {"relay-absent", "relay-stopped", "destination-unserved", "stuck-publishing", "cause-unknown", "database-failing"},
	"position-invalid": {"relay-absent", "relay-stopped", "destination-unserved", "stuck-publishing", "cause-unknown",
		"sla-exceeded", "pause-unconfirmed", "capture-inactive", "cleanup-failed", "cleanup-late", "gaps-open", "rows-missed", "database-failing"},
}

// Reasons is the diagnosis of a table: why its events or tasks are late, undelivered or at risk of
// either, cause before symptom. A report that cannot be read is itself a reason.
// The commands in a reason lack the flags that select the table.
func (o Overview) Reasons() []Finding { return omitUnfounded(o.allReasons()) }

// allReasons includes the unfounded ones, which apply if the operator ignores their cause.
func (o Overview) allReasons() []Finding {
	reasons := slices.Concat(o.tableReasons(), o.relayReasons(), o.pauseReasons(), o.errorReasons(), o.operationReasons())
	for _, d := range o.Status.Destinations {
		reasons = append(reasons, o.backlogReasons(d)...)
		reasons = append(reasons, scheduleStateReasons(d)...)
	}
	if err := o.incomplete(); err != nil {
		reasons = append(reasons, Finding{Code: "check-failed", Message: "the diagnosis is incomplete: " + err.Error(),
			Fix: "correct this error; a server must have this version, and a role needs the privileges of a viewer", Next: "outrider doctor"})
	}
	slices.SortStableFunc(reasons, CompareReasons)
	reasons = append(reasons, o.lateReasons(omitUnfounded(reasons))...)
	slices.SortStableFunc(reasons, CompareReasons)
	for i := range reasons {
		reasons[i] = reasons[i].completed()
	}
	return reasons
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

// remedy completes a finding whose fix is one command.
func (f Finding) remedy(action, command string) Finding {
	f.Fix, f.Next = action+": "+command, command
	return f
}

// Sentence describes the finding and its fix for a reader who sees neither its code nor its destination.
func (f Finding) Sentence() string {
	text := f.Message + "; " + f.Fix
	if f.Destination != "" {
		return "Destination " + f.Destination + ": " + text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
