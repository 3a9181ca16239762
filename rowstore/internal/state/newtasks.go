package state

import (
	"cmp"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// FailureColumn is the column of outbox_tasks that has a store.TaskFailure.
const FailureColumn = "failure"

// The limits of one INSERT of NewTasks. A larger task has a statement of its own.
const (
	maxInsertRows  = 500
	maxInsertBytes = 4 << 20
)

// NewTask is a task that Outrider itself enqueues: a failure task, or the one that follows a batch.
type NewTask struct {
	ID, Type, ContentType string
	Payload               []byte
	Headers, Failure      string // JSON, or empty
	Unique, Group, Batch  string
	Priority              int
	Delay                 time.Duration
	Canceled              bool
}

// InsertTasks adds tasks to outbox_tasks, except those whose unique keys are taken.
func (o *Outbox) InsertTasks(t *Tx, tasks []NewTask) error {
	onDuplicate := ` on conflict do nothing`
	if o.Kind() == outrider.MySQL {
		onDuplicate = ` on duplicate key update asked = asked + 1`
	}
	for len(tasks) > 0 {
		var rows []string
		var args []any
		for size := 0; len(tasks) > 0 && len(rows) < maxInsertRows; tasks = tasks[1:] {
			if size += len(tasks[0].Payload) + len(tasks[0].Headers); size > maxInsertBytes && len(rows) > 0 {
				break
			}
			row, values := o.taskValues(&tasks[0])
			rows, args = append(rows, row), append(args, values...)
		}
		_, err := t.Exec(`insert into `+o.Quoted+` (task_id, task_type, payload, content_type, headers, unique_key, group_key, priority, batch, failure,
			status, available_at, done_at) values `+strings.Join(rows, `, `)+onDuplicate, args...)
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *Outbox) taskValues(n *NewTask) (row string, args []any) {
	placeholder, payload := o.PayloadArgument(n.Payload)
	args = []any{n.ID, n.Type, payload, cmp.Or(n.ContentType, "application/json"), nullIfZero(n.Headers), nullIfZero(n.Unique), n.Group, n.Priority,
		nullIfZero(n.Batch), nullIfZero(n.Failure)}
	timing := `'PENDING', null, null`
	if n.Canceled {
		timing = `'DISCARDED', null, ` + o.Times.NowPlus(o.PublishedAt, `0`)
	} else if n.Delay > 0 {
		due, dueArgs := o.Times.FromNowArgs(o.NextAttempt, n.Delay)
		timing, args = `'PENDING', `+due+`, null`, append(args, dueArgs...)
	}
	return `(` + TaskIDArgument(o.Dialect) + `, ?, ` + placeholder + `, ?, ` + TextAs(o.Dialect, "json") + `, ?, ?, ?, ?, ?, ` + timing + `)`, args
}

// PayloadArgument returns the placeholder and the argument for a value of outbox_tasks.payload, which can be nil.
func (o *Outbox) PayloadArgument(payload []byte) (placeholder string, arg any) {
	switch column := o.Columns[o.Payload]; {
	case strings.HasPrefix(column.BaseType, "json"):
		return TextAs(o.Dialect, column.BaseType), nullIfZero(string(payload))
	case payload == nil:
		return `?`, nil
	}
	return `?`, payload
}

// TaskIDArgument returns the placeholder for a value of outbox_tasks.task_id, whose argument is the UUID as text.
func TaskIDArgument(d sqldb.Dialect) string {
	if d.Kind() == outrider.MySQL {
		return `unhex(replace(?, '-', ''))`
	}
	return TextAs(d, "uuid")
}
