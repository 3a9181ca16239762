package inspect

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
)

// taskRows returns the rows of show that describe a task. It omits what the table does not store.
func taskRows(t *ops.TaskDetails) (rows [][]string) {
	add := func(name, value string) {
		if value != "" {
			rows = append(rows, []string{name, output.Line(value, 1000)})
		}
	}
	addTime := func(name string, at time.Time) {
		if !at.IsZero() {
			add(name, output.When(at))
		}
	}
	addTime("due", t.DueAt)
	addTime("started", t.StartedAt)
	addTime("cancel requested", t.CancelRequestedAt)
	addTime("finished", t.FinishedAt)
	add("attempt", t.AttemptText())
	add("snoozed", t.SnoozeText())
	add("worker", t.Worker)
	if t.Worker == "" {
		add("claimed by", t.ClaimedBy)
		addTime("claim updated", t.ClaimedAt)
	}
	add("failure of", t.FailureOf)
	add("failure task", t.FailureTaskText())
	add("group", t.Group)
	if t.Priority != 0 {
		add("priority", fmt.Sprint(t.Priority))
	}
	if t.Replaced {
		add("replaced", "it runs once more after this attempt")
	}
	add("result", t.Result)
	return rows
}

// writeAttemptErrors prints each error with its line breaks. The indentation keeps a line of an
// error from looking like other output.
func writeAttemptErrors(w io.Writer, t *ops.TaskDetails) {
	for _, a := range t.Errors {
		fmt.Fprintf(w, "attempt %d %s", a.Attempt, a.Verb())
		if !a.EndedAt.IsZero() {
			fmt.Fprint(w, " ", output.When(a.EndedAt))
		}
		if a.Worker != "" {
			fmt.Fprint(w, " on ", output.Line(a.Worker, 255))
		}
		fmt.Fprintf(w, " (%s):\n", output.Line(cmp.Or(a.Class, "no class"), 80))
		for text := range strings.Lines(cause.Display(a.Message)) {
			fmt.Fprintf(w, "    %s\n", output.Printable(strings.TrimRight(text, "\r\n")))
		}
	}
	if t.UnreadableErrors > 0 {
		fmt.Fprintf(w, "note: omitted %s in the column errors\n", output.Plural(t.UnreadableErrors, "malformed line", "malformed lines"))
	}
}

func writeSchedules(w io.Writer, destinations []ops.DestinationStatus) {
	rows := [][]string{{"RECURRING TASK", "TYPE", "RULE", "LAST RUN", "LAST TASK", "SKIPPED", "NEXT RUN"}}
	for _, d := range destinations {
		for _, r := range d.Schedules {
			rows = append(rows, []string{output.Line(r.Name, 80), output.Line(r.Type, 40), output.Line(r.Rule, 80), output.When(r.LastAt), output.Line(cmp.Or(r.LastTask, "-"), 40), fmt.Sprint(r.Skipped), nextRun(r)})
		}
	}
	if len(rows) > 1 {
		fmt.Fprintln(w)
		output.Table(w, rows...)
	}
}

// nextRun is the column NEXT RUN of status.
func nextRun(r ops.RecurringTask) string {
	switch {
	case r.Pause != nil && !r.Pause.Confirmation.Confirmed:
		return "paused, but the pause is not confirmed"
	case r.Pause != nil:
		return "none; paused"
	case r.Off:
		return "none; off"
	case r.Undeclared:
		return "none; no running worker declares it"
	case r.Overdue:
		return output.When(r.NextAt) + " (overdue)"
	case r.LastUnfinished && !r.NextAt.IsZero():
		return output.When(r.NextAt) + " (skipped unless the last task has finished)"
	}
	return output.When(r.NextAt)
}
