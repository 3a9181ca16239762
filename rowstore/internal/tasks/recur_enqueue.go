package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// scheduleWriter applies a scheduleStep in one transaction, together with the insert of its task.
type scheduleWriter struct{ o *state.Outbox }

// scheduleOutcome is the result of a step.
type scheduleOutcome struct {
	row      state.ScheduleRow
	enqueued bool
	// missed means that the row is locked by another transaction, or was deleted.
	missed bool
}

// write applies a step. If the database rejects the task, it skips the occurrence and records a problem.
func (w scheduleWriter) write(ctx context.Context, name string, step scheduleStep, create bool) (scheduleOutcome, error) {
	out, err := w.transact(ctx, name, step, create, w.enqueue)
	if err == nil || sqldb.IsTableDenied(err) || !w.o.DB.IsRowRejection(err) {
		return out, err
	}
	w.o.Log.Warn("the database rejects a recurring task", "schedule", name, "error", errtext.Logged(err.Error()))
	return w.transact(ctx, name, step, create, func(_ *state.Tx, r *state.ScheduleRow, _ int64) error {
		r.Problem = "the database rejected the task of the last occurrence; the worker's log has the error" // it can quote the payload
		return nil
	})
}

func (w scheduleWriter) transact(ctx context.Context, name string, step scheduleStep, create bool,
	enqueue func(*state.Tx, *state.ScheduleRow, int64) error) (out scheduleOutcome, err error) {
	err = w.o.DB.Write(ctx, func(t *state.Tx) error {
		out = scheduleOutcome{missed: true}
		if create {
			if _, err := t.Exec(`insert into {schedules} (name, task_type) values (?, ?)`+t.Upsert(`name`, `name`), name, step.declared.Type); err != nil {
				return err
			}
		}
		rows, err := state.ReadSchedules(t, `where name = ?`+t.SkipLocked(), name)
		if err != nil || len(rows) == 0 {
			return err
		}
		row, occurrence := step.apply(rows[0])
		if occurrence != 0 {
			if err := enqueue(t, &row, occurrence); err != nil {
				return err
			}
		}
		if out = (scheduleOutcome{row: row, enqueued: row.LastTask != rows[0].LastTask}); row == rows[0] {
			return nil
		}
		return state.SaveSchedule(t, rows[0], row)
	})
	return out, err
}

// enqueue inserts the task of an occurrence and records it in r, unless the previous task is pending or running.
func (w scheduleWriter) enqueue(t *state.Tx, r *state.ScheduleRow, occurrence int64) error {
	o, id := w.o, state.TextAs(t.Dialect, "uuid")
	if t.Kind() == outrider.MySQL {
		id = `unhex(replace(?, '-', ''))`
	}
	if r.LastTask != "" {
		var status string
		err := t.Row([]any{&status}, `select status from `+o.Quoted+` where task_id = `+id, r.LastTask)
		if err != nil && !errors.Is(err, sql.ErrNoRows) || status == o.Status.Pending || status == o.Status.Publishing {
			return err
		}
	}
	var payload any
	placeholder := `?`
	switch column := o.Columns[o.Payload]; {
	case r.Payload == "":
	case strings.HasPrefix(column.BaseType, "json"):
		payload, placeholder = r.Payload, state.TextAs(t.Dialect, column.BaseType)
	default:
		payload = []byte(r.Payload)
	}
	r.LastAt, r.LastTask = occurrence, outrider.NewID()
	headers := fmt.Sprintf(`{%q:%q}`, store.HeaderScheduledAt, time.UnixMicro(occurrence).UTC().Format(time.RFC3339))
	_, err := t.Exec(`insert into `+o.Quoted+` (task_id, task_type, payload, headers) values (`+id+`, ?, `+placeholder+`, `+state.TextAs(t.Dialect, "json")+`)`,
		r.LastTask, r.Type, payload, headers)
	return err
}

// CheckSchedules returns an error with a hint unless the table has the migration, and the role has
// the privileges, that recurring tasks need. It changes nothing.
func CheckSchedules(ctx context.Context, o *state.Outbox) error {
	if err := o.Steering.Require(ctx, "recurring tasks"); err != nil {
		return err
	}
	err := o.DB.Write(ctx, func(t *state.Tx) error {
		for _, statement := range []string{
			`insert into {schedules} (name, task_type) select name, task_type from {schedules} where 1 = 0`,
			`update {schedules} set next_at = 0 where 1 = 0`,
			`delete from {schedules} where 1 = 0`,
			`insert into ` + o.Quoted + ` (task_id, task_type, payload, headers) select null, name, null, null from {schedules} where 1 = 0`,
		} {
			if _, err := t.Exec(statement); err != nil {
				return err
			}
		}
		return nil
	})
	if sqldb.IsTableDenied(err) {
		return outrider.WithHint(fmt.Errorf("recurring tasks need more privileges: %w", err),
			"grant SELECT, INSERT, UPDATE and DELETE on outbox_task_schedules, and INSERT on outbox_tasks; outrider migrate grants --with schedules prints the statements")
	}
	return err
}
