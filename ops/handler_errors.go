package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// maxFindingErrors is the most errors in Finding.Errors.
const maxFindingErrors = 5

// hidesResponses reports that masking is configured, but was not applied to the errors that ctx reads.
func (c ServiceConfig) hidesResponses(ctx context.Context) bool {
	return c.Doctor.MaskErrors && !maskOf(ctx).hasRules()
}

// handlerError returns the part of a task's stored error that a diagnosis can show.
func handlerError(class, message string, hideResponse bool) string {
	if hideResponse || errtext.IsDatabaseClass(class) || errtext.Summary(message) == message { // the last is fully masked
		return cause.Summary(message)
	}
	return message
}

// errorLines returns the value of Finding.Errors.
func errorLines(lines []string) string {
	if len(lines) > maxFindingErrors {
		lines = append(slices.Clone(lines[:maxFindingErrors]), "further errors are omitted")
	}
	return strings.Join(lines, "\n")
}

// otherErrors lists the current errors of tasks, except for the most common one.
func (r CauseReport) otherErrors() string {
	return errorLines(convertAll(r.Causes[1:], func(c Cause) string { return c.Text }))
}

// deferrals lists the errors with which a handler has deferred the tasks of a type.
func (r CauseReport) deferrals(taskType string) string {
	var lines []string
	for i, c := range r.Causes {
		if c.Class == cause.Deferred && slices.Contains(r.TaskTypes[taskType], i) {
			lines = append(lines, c.shownError())
		}
	}
	return errorLines(lines)
}

// failedTaskErrors lists the distinct errors of FAILED tasks. It omits the one with which the
// headline ends, and those of the database, which can quote a row.
func (o Overview) failedTaskErrors(headline string) string {
	var lines []string
	seen := map[string]bool{}
	for _, g := range o.Failures.Groups {
		message := handlerError(g.Class, g.Message, o.hidesResponses)
		if pattern := cause.Pattern(message); message != "" && !seen[pattern] && !errtext.IsDatabaseClass(g.Class) {
			seen[pattern] = true
			if line := o.briefFailure(g); !strings.HasSuffix(headline, line) {
				lines = append(lines, line)
			}
		}
	}
	return errorLines(lines)
}

// dropRepeatedErrors removes groups from the end until limit remain, but only those whose error
// differs from that of an earlier group in nothing but IDs.
func dropRepeatedErrors(groups []*FailureGroup, limit int) []*FailureGroup {
	seen := map[string]bool{}
	repeated := map[*FailureGroup]bool{}
	for _, g := range groups {
		pattern := cause.Pattern(g.Message)
		repeated[g] = seen[pattern]
		seen[pattern] = true
	}
	var kept []*FailureGroup
	spare := limit - len(seen)
	for _, g := range groups {
		if repeated[g] {
			spare--
		}
		if !repeated[g] || spare >= 0 {
			kept = append(kept, g)
		}
	}
	return kept
}
