package retention

import (
	"cmp"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
)

// CleanupView is the output of the cleanup commands.
type CleanupView struct {
	Jobs []ops.CleanupJob `json:"jobs,omitzero"`
	Runs []ops.CleanupRun `json:"runs,omitzero"`
}

func (v *CleanupView) writePreview(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "TO DELETE", "TO ARCHIVE", "TO ERASE", "NEEDED"}}
	for _, r := range v.Runs {
		format := "%d"
		if r.Outcome != ops.Completed { // the counts may be partial
			format = "%d or more"
		}
		if r.Outcome == ops.Completed || r.Outcome == ops.Failed && r.Deleted+r.Erased > 0 {
			count := func(n int64) string { return fmt.Sprintf(format, n) }
			rows = append(rows, []string{r.Source, output.Printable(r.Table), count(r.Deleted), count(r.Archived), count(r.Erased), count(r.Needed)})
		}
	}
	if len(rows) > 1 {
		output.Table(w, rows...)
	}
	v.writeKept(w)
	v.writeExpiredArchives(w)
	fmt.Fprintln(w, "dry run: nothing was changed")
}

func (v *CleanupView) writeRuns(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "RUN", "STARTED", "OUTCOME", "DELETED", "ARCHIVED", "ERASED", "NEEDED", "SKIPPED"}}
	for _, r := range v.Runs {
		rows = append(rows, []string{r.Source, output.Printable(r.Table), r.ID, output.When(r.StartedAt), string(r.Outcome),
			fmt.Sprint(r.Deleted), fmt.Sprint(r.Archived), fmt.Sprint(r.Erased), fmt.Sprint(r.Needed), fmt.Sprint(r.Skipped)})
	}
	output.Table(w, rows...)
	v.writeKept(w)
	v.writeExpiredArchives(w)
}

func expiredArchives(n int64) string {
	return output.Plural(int(n), "expired archive", "expired archives")
}

func (v *CleanupView) writeExpiredArchives(w io.Writer) {
	explained := map[string]bool{} // the jobs whose latest reason for keeping archives is shown
	for _, r := range v.Runs {
		job := fmt.Sprintf("source %s, table %s", r.Source, output.Printable(r.Table))
		run := job
		release, remove, forget := "would release", "would remove", "would remove what is left of"
		if !r.DryRun {
			run += ", run " + r.ID
			release, remove, forget = "released", "removed", "removed what was left of"
		}
		if r.Released != "" {
			fmt.Fprintf(w, "%s: %s the archives from this protection: %s\n", run, release, output.Printable(r.Released))
		}
		if r.ArchivesRemoved > 0 {
			fmt.Fprintf(w, "%s: %s %s\n", run, remove, expiredArchives(r.ArchivesRemoved))
		}
		if r.ArchivesAbsent > 0 {
			fmt.Fprintf(w, "%s: %s %s that the storage no longer lists; any copy in another location remains\n", run, forget, expiredArchives(r.ArchivesAbsent))
		}
		if r.ArchivesKept != "" && !explained[job] {
			explained[job] = true
			fmt.Fprintf(w, "%s: %s\n", run, output.Line(r.ArchivesKept, 1500))
		}
	}
}

// writeKept explains the expired rows that the latest completed run of each table keeps.
func (v *CleanupView) writeKept(w io.Writer) {
	seen := map[string]bool{}
	for _, r := range v.Runs {
		job := fmt.Sprintf("source %s, table %s", r.Source, output.Printable(r.Table))
		if r.Outcome != ops.Completed || seen[job] {
			continue
		}
		seen[job] = true
		if r.Kept != "" {
			fmt.Fprintf(w, "%s: cleanup keeps expired rows: %s\n", job, output.Line(r.Kept, 1000))
		}
	}
}

func (v *CleanupView) writeJobs(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "LAST COMPLETED", "STATE"}}
	for _, j := range v.Jobs {
		rows = append(rows, []string{j.Source, output.Printable(j.Table), output.When(j.LastCompletedAt), output.Line(cleanupState(j), 200)})
	}
	output.Table(w, rows...)
	for _, j := range v.Jobs {
		job := fmt.Sprintf("source %s, table %s", j.Source, output.Printable(j.Table))
		if len(j.Pauses) > 1 { // the table has room for one
			writePauses(w, job+": paused", j.Pauses)
		}
		writePauses(w, job+": lifted the pause", j.Lifted)
		if j.Warning != "" {
			fmt.Fprintf(w, "warning: %s: %s\n", job, output.Line(j.Warning, 2500))
		}
	}
}

func writePauses(w io.Writer, prefix string, pauses []ops.CleanupPause) {
	for _, p := range pauses {
		fmt.Fprintf(w, "%s by %s (%s): %s\n", prefix, output.Printable(p.By), output.When(p.At), output.Line(cmp.Or(p.Reason, "no reason was given"), 2000))
	}
}

func cleanupState(j ops.CleanupJob) string {
	switch {
	case j.Paused && j.PauseReason != "":
		return "paused by " + j.PausedBy + ": " + j.PauseReason
	case j.Paused:
		return "paused by " + j.PausedBy
	case j.Owner != "":
		return "running in " + j.Owner
	case j.Blackout != "":
		return "waiting for the end of the blackout " + j.Blackout
	}
	return "idle"
}

func (v *CleanupView) writeHistory(w io.Writer) {
	v.writeJobs(w)
	fmt.Fprintln(w)
	if len(v.Runs) == 0 {
		fmt.Fprintln(w, "no runs yet")
		return
	}
	v.writeRuns(w)
	for _, r := range v.Runs {
		if r.Error != "" {
			fmt.Fprintf(w, "source %s, table %s, run %s: %s\n", r.Source, output.Printable(r.Table), r.ID, output.Line(r.Error, 1000))
		}
	}
}
