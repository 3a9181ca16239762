package console

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
)

// shownErrors has the errors that the page of an event has shown, so that each appears once.
// It is nil on other pages.
type shownErrors map[string]bool

// Has reports whether the page has shown an error.
func (s shownErrors) Has(message string) bool { return s[message] }

// Add reports whether an error is new to the page.
func (s shownErrors) Add(message string) bool {
	isNew := !s[message]
	s[message] = true
	return isNew
}

// newDelivery separates the last error from the reasons that quote it. The error of another event
// stays in its reason, which says whose it is.
func newDelivery(x ops.Explanation, trace ops.EventTrace) delivery {
	failing := x.Event
	if x.Head != nil {
		failing = *x.Head
	}
	d := delivery{Explanation: x, Verbs: verbsFor(x.Event.State)}
	own := x.Head == nil && (x.Event.Task != nil || !cause.IsUnsent(failing.Message))
	for _, r := range x.Reasons {
		if r.Code == "failing" {
			d.HasCause = true
			d.Why = append(d.Why, briefCause(r.Text, failing.Message))
			continue
		}
		if !own {
			d.Why = append(d.Why, r.Text)
			continue
		}
		text, quotes := strings.CutSuffix(r.Text, ": "+cause.Describe(failing.Class, failing.Message))
		if i := strings.LastIndex(text, " Last error"); quotes && i >= 0 {
			text = text[:i]
		}
		d.Why = append(d.Why, withoutError(text, failing.Class, failing.Message))
	}
	if !own || failing.State == "PUBLISHED" || failing.Class == "" && failing.Message == "" || cause.Interruption(failing.Class, failing.Message) != "" {
		return d
	}
	d.LastError = &ops.TraceStep{At: failing.LastFailure, Class: failing.Class, Message: failing.Message}
	// The history of a task has the whole error, of which its row has only the start, on one line.
	for _, step := range slices.Backward(trace.Steps) {
		if step.Kind == "attempt" && !step.Interrupted && x.Event.Task != nil {
			d.LastError = &step
			break
		}
	}
	return d
}

// briefCause omits the advice for the command line from the sentence of a current error, and
// the error itself if it is the event's own.
func briefCause(text, ownError string) string {
	if subject, rest, _ := strings.Cut(text, ": "); ownError != "" && strings.Contains(rest, cause.Summary(ownError)) {
		return subject + "."
	}
	text, _ = ops.Finding{Message: text}.Brief()
	return text + "."
}

// withoutError removes an error from a sentence that quotes it after a colon.
func withoutError(text, class, message string) string {
	for _, quoted := range []string{cause.Describe(class, cause.Summary(message)), cause.Summary(message)} {
		if before, after, ok := strings.Cut(text, ": "+quoted); ok && quoted != "" {
			return before + after
		}
	}
	return text
}

// StepText returns the text of a step in the timeline, without the error of an attempt.
func (e event) StepText(step ops.TraceStep) string {
	if step.Kind != "attempt" {
		return step.Text
	}
	text, _, _ := strings.Cut(step.Text, ": ")
	if e.Task != nil {
		for _, a := range e.Task.Errors {
			if a.Attempt == step.Attempts && a.EndedAt.Equal(step.At) && !a.StartedAt.IsZero() && !a.EndedAt.IsZero() {
				return text + " after " + duration(a.EndedAt.Sub(a.StartedAt).Seconds())
			}
		}
	}
	return text
}
