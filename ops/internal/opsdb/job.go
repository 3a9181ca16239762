package opsdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Jobs has the state, leases and history of cleanup jobs.
type Jobs struct{ *database }

// Job is the state of a cleanup job.
type Job struct {
	Owner string // empty if the lease is free or has expired
	Epoch int64

	PausedAt              time.Time
	PausedBy, PauseReason string

	IdleAt, CompletedAt, VerifiedAt time.Time
	ArchiveError                    string

	Now time.Time // when the state was read
}

// Paused reports whether an operator has paused the job.
func (j Job) Paused() bool { return !j.PausedAt.IsZero() }

// Due reports whether Acquire can be expected to succeed with this interval.
func (j Job) Due(interval time.Duration) bool {
	return j.Owner == "" && !j.Paused() && (j.IdleAt.IsZero() || j.Now.Sub(j.IdleAt).Abs() >= interval)
}

// Get returns the state of a job, which is zero if it has never been used.
func (d Jobs) Get(ctx context.Context, job string) (Job, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var j Job
	err := d.db.QueryRowContext(ctx, d.render(`
		select case when expires_at > {now} then owner else '' end, epoch, paused_at, paused_by, coalesce(pause_reason, ''),
			idle_at, completed_at, verified_at, coalesce(archive_error, ''), {now}
		from outbox_cleanup_jobs where job = ?`), job).Scan(
		&j.Owner, &j.Epoch, micros{&j.PausedAt}, &j.PausedBy, &j.PauseReason,
		micros{&j.IdleAt}, micros{&j.CompletedAt}, micros{&j.VerifiedAt}, &j.ArchiveError, micros{&j.Now})
	if errors.Is(err, sql.ErrNoRows) {
		return Job{}, nil
	}
	return j, err
}

func (d Jobs) createJob(ctx context.Context, tx *sql.Tx, job string) error {
	_, err := d.exec(ctx, tx, `insert into outbox_cleanup_jobs (job) values (?) {unless job exists}`, job)
	return err
}

// Pause makes Acquire, Lease.Renew and Lease.Save fail until Resume is called. It leaves an earlier pause unchanged.
func (d Jobs) Pause(ctx context.Context, tx *sql.Tx, job, by, reason string) error {
	if err := d.createJob(ctx, tx, job); err != nil {
		return err
	}
	_, err := d.exec(ctx, tx, `update outbox_cleanup_jobs set paused_at = {now}, paused_by = ?, pause_reason = ? where job = ? and paused_at = 0`,
		storable(by, MaxName), storable(reason, maxText), job)
	return err
}

// Resume ends a pause, and reports whether there was one.
func (d Jobs) Resume(ctx context.Context, tx *sql.Tx, job string) (bool, error) {
	n, err := d.exec(ctx, tx, `update outbox_cleanup_jobs set paused_at = 0, paused_by = '', pause_reason = null where job = ? and paused_at <> 0`, job)
	return n > 0, err
}

// RecordedJob is a cleanup job that has been run or paused.
type RecordedJob struct {
	Name           string
	HasRun, Paused bool
}

// Recorded returns all jobs.
func (d Jobs) Recorded(ctx context.Context) ([]RecordedJob, error) {
	return selectRows(ctx, d.database, func(j *RecordedJob) []any { return []any{&j.Name, &j.HasRun, &j.Paused} },
		`select job, epoch > 0, paused_at <> 0 from outbox_cleanup_jobs`)
}

// HasTable reports whether one of Outrider's own tables exists.
func (d Jobs) HasTable(ctx context.Context, name string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return sqldb.HasOwnTable(ctx, d.db, d.dialect, name)
}
