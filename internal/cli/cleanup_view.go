package cli

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/ops"
)

// cleanupView is the output of the cleanup commands.
type cleanupView struct {
	Jobs []ops.CleanupJob `json:"jobs,omitzero"`
	Runs []ops.CleanupRun `json:"runs,omitzero"`
}

func (v *cleanupView) writePreview(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "TO DELETE", "TO ARCHIVE", "TO ERASE", "NEEDED"}}
	for _, r := range v.Runs {
		if r.Outcome == ops.Completed { // partial counts would understate the deletion
			rows = append(rows, []string{r.Source, printable(r.Table), fmt.Sprint(r.Deleted), fmt.Sprint(r.Archived), fmt.Sprint(r.Erased), fmt.Sprint(r.Needed)})
		}
	}
	if len(rows) > 1 {
		table(w, rows...)
	}
	fmt.Fprintln(w, "dry run: nothing was changed")
}

func (v *cleanupView) writeRuns(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "RUN", "STARTED", "OUTCOME", "DELETED", "ARCHIVED", "ERASED", "NEEDED", "SKIPPED"}}
	for _, r := range v.Runs {
		rows = append(rows, []string{r.Source, printable(r.Table), r.ID, stamp(r.StartedAt), string(r.Outcome),
			fmt.Sprint(r.Deleted), fmt.Sprint(r.Archived), fmt.Sprint(r.Erased), fmt.Sprint(r.Needed), fmt.Sprint(r.Skipped)})
	}
	table(w, rows...)
}

func (v *cleanupView) writeJobs(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "LAST COMPLETED", "STATE"}}
	for _, j := range v.Jobs {
		rows = append(rows, []string{j.Source, printable(j.Table), stamp(j.LastCompletedAt), line(cleanupState(j), 200)})
	}
	table(w, rows...)
}

func cleanupState(j ops.CleanupJob) string {
	switch {
	case j.Paused && j.PauseReason != "":
		return "paused by " + j.PausedBy + ": " + j.PauseReason
	case j.Paused:
		return "paused by " + j.PausedBy
	case j.Owner != "":
		return "running in " + j.Owner
	}
	return "idle"
}

func (v *cleanupView) writeHistory(w io.Writer) {
	v.writeJobs(w)
	fmt.Fprintln(w)
	if len(v.Runs) == 0 {
		fmt.Fprintln(w, "no runs yet")
		return
	}
	v.writeRuns(w)
	for _, r := range v.Runs {
		if r.Error != "" {
			fmt.Fprintf(w, "source %s, table %s, run %s: %s\n", r.Source, printable(r.Table), r.ID, line(r.Error, 1000))
		}
	}
}
