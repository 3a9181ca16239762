package ops

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// Outcomes in the audit log.
const (
	auditStarted = "started"
	auditDone    = "done"
	auditFailed  = "failed"
)

const (
	cleanupPauseAction  = "cleanup.pause"
	cleanupResumeAction = "cleanup.resume"
)

// enabled reports whether the log exists, for changes that also work without it.
func (l *AuditLog) enabled(ctx context.Context) (bool, error) {
	err := l.writable(ctx)
	if errors.Is(err, ErrNoOpsTables) {
		return false, nil
	}
	return err == nil, err
}

// Audited runs a change whose transaction the caller cannot join, such as
// store.Retirer.Retire. It records r before the change, and again with the outcome,
// so that a crash cannot hide the attempt. Without the ops tables, it only calls change.
func (l *AuditLog) Audited(ctx context.Context, by Actor, r AuditRecord, change func() error) error {
	if err := checkRequester(by, r.Reason); err != nil {
		return err
	}
	audited, err := l.enabled(ctx)
	if err != nil {
		return err
	}
	if !audited {
		return change()
	}
	r.Outcome = auditStarted
	if err := l.Record(ctx, by, r); err != nil {
		return err
	}
	if err := change(); err != nil {
		r.Outcome = auditFailed
		return errors.Join(err, l.Record(context.WithoutCancel(ctx), by, r))
	}
	r.Outcome = auditDone
	if err := l.Record(context.WithoutCancel(ctx), by, r); err != nil {
		return fmt.Errorf("%s succeeded, but its outcome was not recorded: %w", r.Action, err)
	}
	return nil
}

// setCleanupPaused pauses or resumes a cleanup job, and records that if the log exists.
func (l *AuditLog) setCleanupPaused(ctx context.Context, job string, paused bool, by Actor, reason string) error {
	enabled, err := l.enabled(ctx)
	if err != nil {
		return err
	}
	r := AuditRecord{Action: cleanupResumeAction, Outcome: auditDone, Reason: reason, Detail: "job " + job}
	return l.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) (err error) {
		changed := true // a further pause is recorded only here
		if paused {
			r.Action, err = cleanupPauseAction, l.db.Jobs.Pause(ctx, tx, job, by.Name, reason)
		} else {
			changed, err = l.db.Jobs.Resume(ctx, tx, job)
		}
		if err != nil || !enabled || !changed {
			return err
		}
		return l.Append(ctx, tx, by, r)
	})
}
