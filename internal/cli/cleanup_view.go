package cli

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/ops"
)

// cleanupView is the output of the cleanup commands.
type cleanupView struct {
	Jobs []cleanupJobView `json:"jobs,omitzero"`
	Runs []cleanupRunView `json:"runs,omitzero"`
}

type cleanupJobView struct {
	Source          string   `json:"source"`
	Table           string   `json:"table"`
	Paused          bool     `json:"paused"`
	PausedAt        *instant `json:"paused_at,omitempty"`
	PausedBy        string   `json:"paused_by,omitempty"`
	PauseReason     string   `json:"pause_reason,omitempty"`
	Owner           string   `json:"owner,omitempty"`
	LastCompletedAt *instant `json:"last_completed_at,omitempty"`
	LastVerifiedAt  *instant `json:"last_verified_at,omitempty"`
	ArchiveError    string   `json:"archive_error,omitempty"`
}

type cleanupRunView struct {
	Source      string      `json:"source"`
	Table       string      `json:"table"`
	ID          int64       `json:"id,string,omitempty"`
	Owner       string      `json:"owner"`
	Manual      bool        `json:"manual"`
	DryRun      bool        `json:"dry_run"`
	Resumed     bool        `json:"resumed"`
	StartedAt   *instant    `json:"started_at"`
	FinishedAt  *instant    `json:"finished_at,omitempty"`
	Outcome     ops.Outcome `json:"outcome"`
	Error       string      `json:"error,omitempty"`
	Deleted     int64       `json:"deleted"`
	Partitions  int64       `json:"partitions"`
	Archived    int64       `json:"archived"`
	Erased      int64       `json:"erased"`
	Trimmed     int64       `json:"trimmed"`
	Needed      int64       `json:"needed"`
	Skipped     int64       `json:"skipped"`
	LastArchive string      `json:"last_archive,omitempty"`
}

func (v *cleanupView) addRuns(a *app, job daemon.CleanupJob, runs ...ops.Run) {
	for _, r := range runs {
		v.Runs = append(v.Runs, cleanupRunView{
			Source: job.Source.Name, Table: job.Table, ID: r.ID, Owner: r.Owner, Manual: r.Manual, DryRun: r.DryRun, Resumed: r.Resumed,
			StartedAt: timeOrNil(r.StartedAt), FinishedAt: timeOrNil(r.FinishedAt), Outcome: r.Outcome, Error: a.redact(r.Error),
			Deleted: r.Deleted, Partitions: r.Partitions, Archived: r.Archived, Erased: r.Erased,
			Trimmed: r.Trimmed, Needed: r.Needed, Skipped: r.Skipped, LastArchive: r.LastArchive,
		})
	}
}

func (v *cleanupView) addStatus(a *app, job daemon.CleanupJob, cleaner *daemon.Cleaner) error {
	s, err := cleaner.Status(a.ctx)
	if err != nil {
		return err
	}
	v.Jobs = append(v.Jobs, cleanupJobView{
		Source: job.Source.Name, Table: job.Table, Owner: s.Owner,
		Paused: s.Paused, PausedAt: timeOrNil(s.PausedAt), PausedBy: s.PausedBy, PauseReason: s.PauseReason,
		LastCompletedAt: timeOrNil(s.LastCompletedAt), LastVerifiedAt: timeOrNil(s.LastVerifiedAt), ArchiveError: a.redact(s.ArchiveError),
	})
	return nil
}

func (v *cleanupView) writePreview(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "TO DELETE", "TO ARCHIVE", "TO ERASE", "NEEDED"}}
	for _, r := range v.Runs {
		if r.Outcome == ops.Completed { // partial counts would understate the deletion
			rows = append(rows, []string{r.Source, r.Table, fmt.Sprint(r.Deleted), fmt.Sprint(r.Archived), fmt.Sprint(r.Erased), fmt.Sprint(r.Needed)})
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
		rows = append(rows, []string{r.Source, r.Table, fmt.Sprint(r.ID), optionalStamp(r.StartedAt), string(r.Outcome),
			fmt.Sprint(r.Deleted), fmt.Sprint(r.Archived), fmt.Sprint(r.Erased), fmt.Sprint(r.Needed), fmt.Sprint(r.Skipped)})
	}
	table(w, rows...)
}

func (v *cleanupView) writeJobs(w io.Writer) {
	rows := [][]string{{"SOURCE", "TABLE", "LAST COMPLETED", "STATE"}}
	for _, j := range v.Jobs {
		rows = append(rows, []string{j.Source, j.Table, optionalStamp(j.LastCompletedAt), line(j.state(), 200)})
	}
	table(w, rows...)
}

func (j cleanupJobView) state() string {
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
			fmt.Fprintf(w, "source %s, table %s, run %d: %s\n", r.Source, r.Table, r.ID, line(r.Error, 1000))
		}
	}
}

func optionalStamp(t *instant) string {
	if t == nil {
		return "-"
	}
	return stamp(t.Time)
}
