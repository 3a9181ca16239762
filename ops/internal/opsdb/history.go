package opsdb

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// MaxRuns is how many runs of a job are kept.
const MaxRuns = 1000

// The outcomes that this package interprets. See ops.Outcome.
const (
	Running       = "running"
	Completed     = "completed"
	Interrupted   = "interrupted"
	Failed        = "failed"
	ArchiveFailed = "archive_failed"
)

// Totals are the results of a run so far. See ops.Run.
type Totals struct {
	Deleted, Partitions, Erased, Archived, Trimmed, Needed, Skipped int64

	LastArchive string

	ArchivesRemoved, ArchivesAbsent int64
	ArchivesKept                    string
}

// expiredArchives is an optional second line in the column last_archive, because these counts have no columns.
// Totals.ArchivesKept follows it.
const expiredArchives = "%d removed, %d absent"

func (t *Totals) encodeArchives() string {
	name := storable(t.LastArchive, maxText)
	if t.ArchivesRemoved+t.ArchivesAbsent == 0 && t.ArchivesKept == "" {
		return name
	}
	lines := name + "\n" + fmt.Sprintf(expiredArchives, t.ArchivesRemoved, t.ArchivesAbsent) + "\n" + storable(t.ArchivesKept, maxText)
	return strings.TrimSuffix(lines, "\n")
}

func (t *Totals) decodeArchives() {
	name, counts, _ := strings.Cut(t.LastArchive, "\n")
	if _, err := fmt.Sscanf(counts, expiredArchives, &t.ArchivesRemoved, &t.ArchivesAbsent); err == nil {
		t.LastArchive = name
		_, t.ArchivesKept, _ = strings.Cut(counts, "\n")
	}
}

// Run is an entry in a job's history.
type Run struct {
	Epoch                 int64
	Owner                 string
	Manual, Resumed       bool
	StartedAt, FinishedAt time.Time
	Outcome, Error        string
	Kept                  string // stored in the column error, which a completed run does not otherwise use
	Totals
}

// insertRun also closes the run of a crashed owner and trims the history.
func (l *Lease) insertRun(ctx context.Context, tx *sql.Tx, p AcquireParams) error {
	_, err := l.db.exec(ctx, tx, `update outbox_cleanup_runs set outcome = ? where job = ? and epoch = ? and outcome = ?`,
		Interrupted, l.job, l.Epoch-1, Running)
	if err != nil {
		return err
	}
	// Later epochs exist only if the job's row was deleted manually.
	_, err = l.db.exec(ctx, tx, `delete from outbox_cleanup_runs where job = ? and (epoch <= ? or epoch >= ?)`, l.job, l.Epoch-MaxRuns, l.Epoch)
	if err != nil {
		return err
	}
	_, err = l.db.exec(ctx, tx, `
		insert into outbox_cleanup_runs (job, epoch, owner, is_manual, is_resumed, started_at, outcome) values (?, ?, ?, ?, ?, ?, ?)`,
		l.job, l.Epoch, p.Owner, p.Interval == 0, l.Resumed(), l.StartedAt.UnixMicro(), Running)
	return err
}

// saveTotals never lowers the counts that commit with a batch: after a commit
// whose reply was lost, the table is ahead of the caller.
func (l *Lease) saveTotals(ctx context.Context, tx outrider.Execer, t Totals) error {
	_, err := l.db.exec(ctx, tx, `
		update outbox_cleanup_runs
		set deleted = {greatest}(deleted, ?), partitions = {greatest}(partitions, ?), erased = {greatest}(erased, ?),
			archived = ?, trimmed = ?, needed = ?, skipped = ?, last_archive = ?
		where job = ? and epoch = ?`,
		t.Deleted, t.Partitions, t.Erased, t.Archived, t.Trimmed, t.Needed, t.Skipped, t.encodeArchives(), l.job, l.Epoch)
	return err
}

// History returns a job's latest runs, newest first. A run whose lease has
// expired is reported as interrupted.
func (d Jobs) History(ctx context.Context, job string, limit int) ([]Run, error) {
	return d.HistoryBefore(ctx, job, math.MaxInt64, limit)
}

// HistoryBefore is History for the runs that precede an epoch.
func (d Jobs) HistoryBefore(ctx context.Context, job string, epoch int64, limit int) ([]Run, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	query := d.render(`
		select r.epoch, r.owner, is_manual, is_resumed, started_at, finished_at, outcome, coalesce(error, ''),
			deleted, partitions, erased, archived, trimmed, needed, skipped, coalesce(last_archive, ''), j.expires_at <= {now}
		from outbox_cleanup_runs r join outbox_cleanup_jobs j on j.job = r.job
		where r.job = ? and r.epoch < ? order by r.epoch desc limit ?`)
	var runs []Run
	err := sqldb.Query(ctx, d.db, func(rows *sql.Rows) error {
		var r Run
		var expired bool
		err := rows.Scan(&r.Epoch, &r.Owner, &r.Manual, &r.Resumed, micros{&r.StartedAt}, micros{&r.FinishedAt}, &r.Outcome, &r.Error,
			&r.Deleted, &r.Partitions, &r.Erased, &r.Archived, &r.Trimmed, &r.Needed, &r.Skipped, &r.LastArchive, &expired)
		r.decodeArchives()
		if expired && r.Outcome == Running {
			r.Outcome = Interrupted
		}
		if r.Outcome == Completed {
			r.Kept, r.Error = r.Error, ""
		}
		runs = append(runs, r)
		return err
	}, query, job, epoch, limit)
	return runs, err
}
