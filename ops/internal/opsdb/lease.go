package opsdb

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
)

// ErrRefused reports that the job is paused, has another owner or is not due.
var ErrRefused = errors.New("the cleanup job is not available")

// Checkpoint has the cursors of unfinished passes over a store.
type Checkpoint struct{ Erase, Delete string }

// Lease is the right to perform one run of a job. It is valid until the run
// finishes or another owner increments the epoch; expiry only permits the latter.
type Lease struct {
	Epoch     int64
	StartedAt time.Time
	// Checkpoint is where the previous run stopped.
	Checkpoint Checkpoint
	// LastCompletedStart is when the last completed run started, or zero.
	LastCompletedStart time.Time

	db  *database
	job string
	ttl time.Duration
}

// AcquireParams describe a new run.
type AcquireParams struct {
	Job, Owner string
	TTL        time.Duration
	// Interval is how long the job must have been idle. It is 0 for a manual run.
	Interval time.Duration
}

// Acquire takes the job's lease and adds a run to its history, or returns ErrRefused.
func (d Jobs) Acquire(ctx context.Context, p AcquireParams) (*Lease, error) {
	p.Owner = storable(p.Owner, MaxName)
	l := &Lease{db: d.database, job: p.Job, ttl: p.TTL}
	err := d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if err := d.createJob(ctx, tx, p.Job); err != nil {
			return err
		}
		// abs keeps the job running after the clock has been set back.
		err := requireRow(d.exec(ctx, tx, `
			update outbox_cleanup_jobs set owner = ?, epoch = epoch + 1, expires_at = {now} + ?, idle_at = 0
			where job = ? and paused_at = 0 and expires_at <= {now} and abs({now} - idle_at) >= ?`,
			p.Owner, p.TTL.Microseconds(), p.Job, p.Interval.Microseconds()))
		if err != nil {
			return err
		}
		err = tx.QueryRowContext(ctx, d.render(`
			select epoch, {now}, coalesce(erase_checkpoint, ''), coalesce(delete_checkpoint, ''),
				coalesce((select r.started_at from outbox_cleanup_runs r where r.job = ? and r.outcome = ? order by r.epoch desc limit 1), 0)
			from outbox_cleanup_jobs where job = ?`), p.Job, Completed, p.Job).
			Scan(&l.Epoch, micros{&l.StartedAt}, &l.Checkpoint.Erase, &l.Checkpoint.Delete, micros{&l.LastCompletedStart})
		if err != nil {
			return err
		}
		return l.insertRun(ctx, tx, p)
	})
	if err != nil {
		return nil, err
	}
	return l, nil
}

func requireRow(n int64, err error) error {
	if err == nil && n != 1 {
		return ErrRefused
	}
	return err
}

// Resumed reports whether the previous run left a pass unfinished.
func (l *Lease) Resumed() bool { return l.Checkpoint != Checkpoint{} }

const (
	whileOwned    = ` where job = ? and epoch = ? and expires_at <> 0`
	whileUnpaused = whileOwned + ` and paused_at = 0`
)

// update changes the job's row or returns ErrRefused. The row lock delays a
// takeover or pause until tx ends. Incrementing writes makes MySQL count the row
// even if no other column changes.
func (l *Lease) update(ctx context.Context, tx outrider.Execer, set, where string, args ...any) error {
	return requireRow(l.db.exec(ctx, tx, `update outbox_cleanup_jobs set writes = writes + 1, `+set+where, append(args, l.job, l.Epoch)...))
}

// Renew extends the lease.
func (l *Lease) Renew(ctx context.Context) error {
	return l.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return l.update(ctx, tx, `expires_at = {now} + ?`, whileUnpaused, l.ttl.Microseconds())
	})
}

// Save fences tx with the lease, extends the lease and records the run's progress.
func (l *Lease) Save(ctx context.Context, tx outrider.Execer, c Checkpoint, t Totals) error {
	err := l.update(ctx, tx, `expires_at = {now} + ?, erase_checkpoint = ?, delete_checkpoint = ?`, whileUnpaused,
		l.ttl.Microseconds(), c.Erase, c.Delete)
	if err != nil {
		return err
	}
	return l.saveTotals(ctx, tx, t)
}

// RecordVerification notes that an archive was verified and clears the archive error.
func (l *Lease) RecordVerification(ctx context.Context) error {
	return l.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return l.update(ctx, tx, `verified_at = {now}, archive_error = null`, whileOwned)
	})
}

// Finish records the end of the run and releases the lease. After a run that
// neither completed nor failed, the job is due at once.
func (l *Lease) Finish(ctx context.Context, c Checkpoint, t Totals, outcome, message string) error {
	message = storable(message, maxText)
	set, args := `owner = '', expires_at = 0, erase_checkpoint = ?, delete_checkpoint = ?`, []any{c.Erase, c.Delete}
	switch outcome {
	case Completed:
		set += `, idle_at = {now}, completed_at = {now}, archive_error = null`
	case Failed:
		set += `, idle_at = {now}`
	case ArchiveFailed:
		set += `, idle_at = {now}, archive_error = ?`
		args = append(args, message)
	}
	return l.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if err := l.update(ctx, tx, set, whileOwned, args...); err != nil {
			return err
		}
		if err := l.saveTotals(ctx, tx, t); err != nil {
			return err
		}
		_, err := l.db.exec(ctx, tx, `update outbox_cleanup_runs set finished_at = {now}, outcome = ?, error = ? where job = ? and epoch = ?`,
			outcome, message, l.job, l.Epoch)
		return err
	})
}
