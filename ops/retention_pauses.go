package ops

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// maxCleanupPauses bounds the audit entries that are read for the pauses of one job.
const maxCleanupPauses = 1000

// PauseCleanup stops the cleanup of the source, or of one table, in all processes. After it
// returns, nothing more is deleted, except an expired archive whose removal has begun. Earlier
// pauses keep their reasons. The error is ErrNotFound for a table that the source does not have.
func (r *Retention) PauseCleanup(ctx context.Context, actor Actor, req CleanupRequest) (CleanupChange, error) {
	return r.changeCleanup(ctx, req.Table, cleanupScope.hasTable, func(table string) ([]CleanupPause, error) {
		return nil, r.cleaner(table).PauseAs(ctx, actor, req.Reason)
	})
}

// ResumeCleanup ends all pauses of the source, or of one table, and returns them in
// CleanupJob.Lifted. It accepts any table with a stored pause.
func (r *Retention) ResumeCleanup(ctx context.Context, actor Actor, req CleanupRequest) (CleanupChange, error) {
	return r.changeCleanup(ctx, req.Table, cleanupScope.hasJob, func(table string) ([]CleanupPause, error) {
		job, err := r.cleanupJob(ctx, table)
		if err != nil || !job.Paused {
			return nil, err
		}
		return job.Pauses, r.cleaner(table).ResumeAs(ctx, actor, req.Reason)
	})
}

// changeCleanup continues with the other tables after an error. change returns the pauses that it has lifted.
func (r *Retention) changeCleanup(ctx context.Context, named string, accepts func(cleanupScope, string) bool, change func(table string) ([]CleanupPause, error)) (result CleanupChange, _ error) {
	tables, failures := r.selectJobs(ctx, named, accepts)
	for _, table := range tables {
		var job CleanupJob
		lifted, err := change(table)
		if err == nil {
			job, err = r.cleanupJob(ctx, table)
		}
		if err != nil {
			failures = errors.Join(failures, wrap("table "+table, cleanupError(err)))
			continue
		}
		job.Lifted, job.Warning = lifted, r.cfg.Redact(r.protectAfterChange(ctx, table, job.Paused))
		if result.Jobs = append(result.Jobs, job); len(result.Jobs) == 1 || table == r.cfg.Table {
			result.CleanupJob = job
		}
	}
	return result, failures
}

// protectAfterChange returns a warning if the protection of the archives does not follow a pause or its end.
func (r *Retention) protectAfterChange(ctx context.Context, table string, paused bool) string {
	if p := r.policyOf(table); p != nil && p.Archive != nil {
		return recordPauseChange(ctx, r.db, table, *p)
	}
	if ledger, _ := readArchiveLedger(ctx, r.db, table); len(ledger.records) == 0 { // the change itself has succeeded
		return ""
	}
	warning := "this process does not know where the table's archives are. If they are in a directory or bucket, it has left no record there" + recordedLater
	if !paused {
		warning += ". After a restart or failover, run `outrider doctor` with the configuration file to see whether the pause still protects them"
	}
	return warning
}

// CleanupJobs returns the jobs that a resume with the same request would cover.
func (r *Retention) CleanupJobs(ctx context.Context, req CleanupRequest) ([]CleanupJob, error) {
	tables, err := r.selectJobs(ctx, req.Table, cleanupScope.hasJob)
	jobs := make([]CleanupJob, len(tables))
	for i := 0; i < len(tables) && err == nil; i++ {
		jobs[i], err = r.cleanupJob(ctx, tables[i])
	}
	return jobs, err
}

// LiftedPauses returns the pauses that the last resume of a table has ended, oldest first.
func (r *Retention) LiftedPauses(ctx context.Context, table string) ([]CleanupPause, error) {
	periods, err := r.auditedPauses(ctx, table)
	if len(periods) < 2 {
		return nil, err
	}
	return periods[1], err
}

// currentPauses adds the further pauses in the audit log to the one that is stored with the job.
func (r *Retention) currentPauses(ctx context.Context, table string, s Status) ([]CleanupPause, error) {
	periods, err := r.auditedPauses(ctx, table)
	isStored := func(p CleanupPause) bool { return p.By == s.PausedBy && strings.HasPrefix(p.Reason, s.PauseReason) }
	if slices.ContainsFunc(periods[0], isStored) {
		return periods[0], err
	}
	return slices.Insert(periods[0], 0, CleanupPause{s.PausedBy, s.PausedAt, s.PauseReason}), err
}

// auditedPauses returns the pauses since the last resume, followed by those that each earlier resume has
// ended. Cleanup can be paused without the audit log, or the privilege to read it, and then there are none.
func (r *Retention) auditedPauses(ctx context.Context, table string) ([][]CleanupPause, error) {
	periods := [][]CleanupPause{nil}
	rows, err := r.db.Audit.Rows(ctx, opsdb.AuditFilter{Table: table, Action: "cleanup"}, maxCleanupPauses)
	if err != nil {
		if exists, existsErr := r.db.Jobs.HasTable(ctx, "outbox_audit"); sqldb.IsDenied(err) || existsErr == nil && !exists {
			return periods, nil
		}
		return periods, wrap("read the pauses in the audit log", err)
	}
	for _, row := range rows { // newest first
		switch last := len(periods) - 1; row.Action {
		case cleanupResumeAction:
			periods = append(periods, nil)
		case cleanupPauseAction:
			periods[last] = slices.Insert(periods[last], 0, CleanupPause{row.Actor, row.At, auditEntry(ctx, row).Reason})
		}
	}
	return periods, nil
}
