package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/ops"
)

// taskRows returns the rows of show that describe a task. It omits what the table does not store.
func taskRows(t *ops.TaskDetails) (rows [][]string) {
	add := func(name, value string) {
		if value != "" {
			rows = append(rows, []string{name, line(value, 1000)})
		}
	}
	addTime := func(name string, at time.Time) {
		if !at.IsZero() {
			add(name, stamp(at))
		}
	}
	addTime("due", t.DueAt)
	addTime("started", t.StartedAt)
	addTime("cancel requested", t.CancelRequestedAt)
	addTime("finished", t.FinishedAt)
	add("attempt", t.AttemptText())
	add("worker", t.Worker)
	if t.Worker == "" {
		add("claimed by", t.ClaimedBy)
		addTime("claim updated", t.ClaimedAt)
	}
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
			fmt.Fprint(w, " at ", stamp(a.EndedAt))
		}
		if a.Worker != "" {
			fmt.Fprint(w, " on ", line(a.Worker, 255))
		}
		fmt.Fprintf(w, " (%s):\n", line(cmp.Or(a.Class, "no class"), 80))
		for text := range strings.Lines(cause.Display(a.Message)) {
			fmt.Fprintf(w, "    %s\n", printable(strings.TrimRight(text, "\r\n")))
		}
	}
	if t.UnreadableErrors > 0 {
		fmt.Fprintf(w, "note: omitted %s in the column errors\n", plural(t.UnreadableErrors, "malformed line", "malformed lines"))
	}
}

func writeSchedules(w io.Writer, destinations []ops.DestinationStatus) {
	rows := [][]string{{"RECURRING TASK", "TYPE", "RULE", "LAST RUN", "LAST TASK", "SKIPPED", "NEXT RUN"}}
	for _, d := range destinations {
		for _, r := range d.Schedules {
			rows = append(rows, []string{line(r.Name, 80), line(r.Type, 40), line(r.Rule, 80), stamp(r.LastAt), line(cmp.Or(r.LastTask, "-"), 40), fmt.Sprint(r.Skipped), nextRun(r)})
		}
	}
	if len(rows) > 1 {
		fmt.Fprintln(w)
		table(w, rows...)
	}
}
