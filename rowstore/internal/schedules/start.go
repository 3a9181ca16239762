package schedules

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Has implements store.ScheduleOperator.
func Has(ctx context.Context, o *state.Outbox, name string) (bool, error) {
	if !o.NativeTasks {
		return false, nil
	}
	var n int
	err := o.DB.Row(ctx, []any{&n}, `select count(*) from {schedules} where name = ?`, name)
	return n > 0, explainScheduleDenial(err)
}

// Start implements store.ScheduleOperator.
func Start(ctx context.Context, o *state.Outbox, name string, record store.ApplyFunc) (taskID string, err error) {
	if !o.NativeTasks {
		return "", store.ErrUnknownSchedule
	}
	w := scheduleWriter{o}
	err = o.DB.Write(ctx, func(t *state.Tx) error {
		rows, err := state.ReadSchedules(t, `where name = ?`+t.ForUpdate(), name)
		if err != nil {
			return err
		} else if len(rows) == 0 {
			return store.ErrUnknownSchedule
		}
		r := rows[0]
		if unfinished, err := w.lastUnfinished(t, r); err != nil {
			return err
		} else if unfinished {
			taskID = r.LastTask
			return store.ErrScheduleBusy
		}
		taskID = outrider.NewID()
		r.LastAt, r.LastTask = max(r.Now, r.LastAt), taskID
		if err := w.insertLast(t, r); err != nil {
			return err
		}
		// An operator's role can update only these columns.
		if _, err := t.Exec(`update {schedules} set last_at = ?, last_task_id = `+state.TextAs(t.Dialect, "uuid")+` where name = ?`, r.LastAt, r.LastTask, name); err != nil {
			return err
		}
		return record(ctx, t.Conn, []string{taskID})
	})
	return taskID, explainScheduleDenial(err)
}

func explainScheduleDenial(err error) error {
	if sqldb.IsTableDenied(err) {
		return outrider.WithHint(fmt.Errorf("the role lacks a privilege for schedules: %w", err), "apply the output of outrider migrate grants --with schedules")
	}
	return err
}
