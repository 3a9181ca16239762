package schedules

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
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
	// skipped is the occurrence that was skipped because of an unfinished task, or 0.
	skipped int64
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
	return w.transact(ctx, name, step, create, func(_ *state.Tx, out *scheduleOutcome, _ int64) error {
		out.row.Problem = "the database rejected the task of the last occurrence; the worker's log has the error" // it can quote the payload
		return nil
	})
}

func (w scheduleWriter) transact(ctx context.Context, name string, step scheduleStep, create bool,
	enqueue func(*state.Tx, *scheduleOutcome, int64) error) (out scheduleOutcome, err error) {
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
		if out = (scheduleOutcome{row: row}); occurrence != 0 {
			if err := enqueue(t, &out, occurrence); err != nil {
				return err
			}
		}
		if out.row == rows[0] {
			return nil
		}
		return state.SaveSchedule(t, rows[0], out.row)
	})
	return out, err
}

// enqueue inserts the task of an occurrence and records it in out, unless the previous task is unfinished.
func (w scheduleWriter) enqueue(t *state.Tx, out *scheduleOutcome, occurrence int64) error {
	r := &out.row
	if unfinished, err := w.lastUnfinished(t, *r); err != nil || unfinished {
		out.skipped = occurrence
		return err
	}
	var number int64
	if err := t.Row([]any{&number}, `select number from {sources} where source = ?`, w.o.Source); err != nil {
		return err
	}
	r.LastAt, r.LastTask = occurrence, occurrenceID(number, r.Name, occurrence)
	// The task can exist if the schedule's row was replaced or reset. The index on task_id is not unique.
	if status, err := w.taskStatus(t, r.LastTask); err != nil || status != "" {
		return err
	}
	out.enqueued = true
	return w.insertLast(t, *r)
}

// occurrenceID returns a UUID of version 7 that has the time of the occurrence, and a hash in place of
// the random bits. Workers of all releases must compute the same value.
func occurrenceID(outbox int64, schedule string, micros int64) string {
	h := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", outbox, micros, schedule))
	h[0], h[2] = h[0]&0x0f|0x70, h[2]&0x3f|0x80
	millis := micros / 1000
	return fmt.Sprintf("%08x-%04x-%x-%x-%x", uint32(millis>>16), uint16(millis), h[:2], h[2:4], h[4:10])
}

// lastUnfinished reports whether the last task of a schedule is pending or running.
func (w scheduleWriter) lastUnfinished(t *state.Tx, r state.ScheduleRow) (bool, error) {
	if r.LastTask == "" {
		return false, nil
	}
	status, err := w.taskStatus(t, r.LastTask)
	return status == w.o.Status.Pending || status == w.o.Status.Publishing, err
}

// taskStatus returns "" if the task does not exist.
func (w scheduleWriter) taskStatus(t *state.Tx, id string) (status string, err error) {
	err = t.Row([]any{&status}, `select status from `+w.o.Quoted+` where task_id = `+state.TaskIDArgument(t.Dialect), id)
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return status, err
}

// insertLast inserts the task that r.LastTask and r.LastAt describe.
func (w scheduleWriter) insertLast(t *state.Tx, r state.ScheduleRow) error {
	o, id := w.o, state.TaskIDArgument(t.Dialect)
	placeholder, payload := o.PayloadArgument(nil)
	if r.Payload != "" {
		placeholder, payload = o.PayloadArgument([]byte(r.Payload))
	}
	headers := fmt.Sprintf(`{%q:%q}`, store.HeaderScheduledAt, time.UnixMicro(r.LastAt).UTC().Format(time.RFC3339))
	_, err := t.Exec(`insert into `+o.Quoted+` (task_id, task_type, payload, headers) values (`+id+`, ?, `+placeholder+`, `+state.TextAs(t.Dialect, "json")+`)`,
		r.LastTask, r.Type, payload, headers)
	return err
}

// Check returns an error with a hint if the table is adopted, or if the role lacks
// the privileges that recurring tasks need. It changes nothing.
func Check(ctx context.Context, o *state.Outbox) error {
	if err := o.RequireNativeTasks("recurring tasks"); err != nil {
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
