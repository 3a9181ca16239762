package ops

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// ScheduleRequest names a schedule to pause, resume or start.
type ScheduleRequest struct {
	Schedule string `json:"schedule"`
	Reason   string `json:"reason,omitempty"`
}

// SchedulePauseResult is the state of a schedule after a pause or resume.
type SchedulePauseResult struct {
	Schedule string `json:"schedule"`
	// Paused reports that a pause is recorded. Confirmation tells whether all workers obey it.
	Paused bool `json:"paused"`
	// Changed is false if the schedule was already in that state.
	Changed bool `json:"changed"`
	// Confirmation is nil after a resume.
	Confirmation *PauseConfirmation `json:"confirmation,omitempty"`
}

// ScheduleStartResult names the task that StartSchedule has enqueued.
type ScheduleStartResult struct {
	Schedule string `json:"schedule"`
	Task     string `json:"task"`
}

// SchedulePause describes the pause of a schedule.
type SchedulePause struct {
	By           string             `json:"by"`
	Reason       string             `json:"reason,omitempty"`
	At           time.Time          `json:"at"`
	Confirmation *PauseConfirmation `json:"confirmation"`
}

// PauseSchedule makes workers drop the occurrences of a schedule until ResumeSchedule is called. It
// does not affect a task that is already enqueued. The pause outlasts the schedule's declaration.
func (p *Pauses) PauseSchedule(ctx context.Context, by Actor, r ScheduleRequest) (SchedulePauseResult, error) {
	changed, err := p.changeSchedule(ctx, by, "schedule.pause", r, func(ctx context.Context, tx *sql.Tx) (bool, error) {
		return p.db.Pauses.Insert(ctx, tx, pauses.Schedules, opsdb.PauseRow{Destination: r.Schedule, By: by.Name, Reason: r.Reason})
	})
	if err != nil {
		return SchedulePauseResult{}, err
	}
	return SchedulePauseResult{Schedule: r.Schedule, Paused: true, Changed: changed, Confirmation: p.scheduleConfirmation(ctx)}, nil
}

// ResumeSchedule ends a pause. The occurrences that workers have dropped do not run.
func (p *Pauses) ResumeSchedule(ctx context.Context, by Actor, r ScheduleRequest) (SchedulePauseResult, error) {
	changed, err := p.changeSchedule(ctx, by, "schedule.resume", r, func(ctx context.Context, tx *sql.Tx) (bool, error) {
		return p.db.Pauses.Delete(ctx, tx, pauses.Schedules, r.Schedule)
	})
	return SchedulePauseResult{Schedule: r.Schedule, Changed: changed}, err
}

// StartSchedule enqueues a task of a schedule now, also if the schedule is paused or off. It returns
// ErrConflict while the schedule's last task is pending or running.
func (p *Pauses) StartSchedule(ctx context.Context, by Actor, r ScheduleRequest) (ScheduleStartResult, error) {
	if err := p.checkScheduleRequest(ctx, by, r); err != nil {
		return ScheduleStartResult{}, err
	}
	id, err := p.cfg.optional.scheduleOperator.StartSchedule(ctx, r.Schedule, func(ctx context.Context, tx outrider.Execer, ids []string) error {
		entry := r.auditRecord("schedule.start")
		entry.Count, entry.Detail = 1, entry.Detail+", task "+ids[0]
		return p.audit.Append(ctx, tx, by, entry)
	})
	switch {
	case errors.Is(err, store.ErrUnknownSchedule):
		return ScheduleStartResult{}, r.notFound()
	case errors.Is(err, store.ErrScheduleBusy):
		return ScheduleStartResult{}, outrider.WithHint(errorf(ErrConflict, "schedule %q was not started, because its task %s is unfinished", r.Schedule, id),
			"wait for that task, run it now with retry, or cancel it with skip")
	case err != nil:
		return ScheduleStartResult{}, fmt.Errorf("start schedule %q: %w", r.Schedule, err)
	}
	return ScheduleStartResult{Schedule: r.Schedule, Task: id}, nil
}

func (p *Pauses) changeSchedule(ctx context.Context, by Actor, action string, r ScheduleRequest, write func(context.Context, *sql.Tx) (bool, error)) (bool, error) {
	if err := p.checkScheduleRequest(ctx, by, r); err != nil {
		return false, err
	}
	paused, err := p.schedulePauses(ctx)
	if err != nil {
		return false, err
	}
	if !slices.ContainsFunc(paused, func(p pauses.Pause) bool { return p.Destination == r.Schedule }) {
		if exists, err := p.cfg.optional.scheduleOperator.HasSchedule(ctx, r.Schedule); err != nil {
			return false, err
		} else if !exists {
			return false, r.notFound()
		}
	}
	return p.commit(ctx, by, r.auditRecord(action), write)
}

func (p *Pauses) checkScheduleRequest(ctx context.Context, by Actor, r ScheduleRequest) error {
	if err := recurrence.CheckName(r.Schedule); err != nil {
		return errorf(ErrInvalid, "the name of the schedule %w", err)
	}
	if !p.hasSchedules() {
		return errorf(ErrInvalid, "table %s has no schedules; they need outbox_tasks", p.cfg.Table)
	}
	return p.checkRequest(ctx, by, r.Reason)
}

func (p *Pauses) hasSchedules() bool {
	return p.cfg.optional.scheduleOperator != nil && p.cfg.optional.scheduleOperator.StoresSchedules()
}

func (r ScheduleRequest) auditRecord(action string) AuditRecord {
	return AuditRecord{Action: action, Outcome: auditDone, Reason: r.Reason, Detail: "schedule " + r.Schedule}
}

func (r ScheduleRequest) notFound() error {
	return outrider.WithHint(errorf(ErrNotFound, "schedule %q not found", r.Schedule), "outrider status lists the schedules; a worker records its own when it starts")
}

func (p *Pauses) schedulePauses(ctx context.Context) ([]pauses.Pause, error) {
	list, err := pauses.Table{DB: p.cfg.DB, Dialect: p.cfg.Dialect, Name: pauses.Schedules}.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list paused schedules: %w", err)
	}
	return list, nil
}

// scheduleConfirmation names the workers that do not obey the pauses of schedules. The others read them
// before each occurrence, so there is nothing to wait for, and ConfirmedBy stays empty.
func (p *Pauses) scheduleConfirmation(ctx context.Context) *PauseConfirmation {
	workers, err := p.processes(ctx, nil)
	if err != nil {
		return &PauseConfirmation{Unknown: "it is unknown which workers obey the pause: " + p.cfg.Redact(err.Error())}
	}
	c := &PauseConfirmation{}
	for _, w := range workers {
		if w.report.Failing {
			c.Unconfirmed = append(c.Unconfirmed, w.unconfirmed())
		}
	}
	c.Confirmed = len(c.Unconfirmed) == 0 && len(workers) > 0
	if len(workers) == 0 {
		c.Unknown = "no running worker has reported; one that cannot read outbox_pauses would ignore the pause"
	}
	return c
}
