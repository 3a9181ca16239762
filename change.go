package outrider

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// Due is the earliest time at which a task runs. Set at most one field; the zero value means now.
type Due struct {
	AvailableAt time.Time     // compared with the database's clock
	Delay       time.Duration // counted from the call, by the database's clock
}

// CancelTask discards the waiting or failed task with a type and unique key, and frees the key. It
// returns false if there is none. A running task is left alone, unless ReplaceTask has given it a
// replacement: then the worker asks the handler to stop, and discards the replacement. To stop any
// running task, use StopTaskByKey. A failed task is found only with the privilege of FindTaskByKey.
//
// CancelTask, MoveTask and ReplaceTask need the privileges that outrider migrate grants prints. They
// lock the task until the transaction ends. On MySQL, tx must have the QueryContext method of *sql.Tx.
// Under REPEATABLE READ, CancelTask and MoveTask do not find a task that was committed after the
// transaction's first read.
func (o *Outbox) CancelTask(ctx context.Context, tx Execer, taskType, unique string) (canceled bool, err error) {
	tx, r, err := o.keyedRow(ctx, tx, "CancelTask", &Task{Type: taskType, Unique: unique})
	if err != nil {
		return false, err
	}
	return o.tasks.cancel(ctx, tx, r, "status <> 'RUNNING' OR "+replaced)
}

// MoveTask sets the time of the waiting task with a type and unique key, or of the replacement of a
// running one. It returns false if there is none. See CancelTask for the requirements.
func (o *Outbox) MoveTask(ctx context.Context, tx Execer, taskType, unique string, to Due) (moved bool, err error) {
	tx, r, err := o.keyedRow(ctx, tx, "MoveTask", &Task{Type: taskType, Unique: unique, AvailableAt: to.AvailableAt, Delay: to.Delay})
	if err != nil {
		return false, err
	}
	return o.tasks.change(ctx, tx, r, o.tasks.move(r))
}

// ReplaceTask adds a task, in place of the waiting one with the same Type and Unique. If
// that one is running, the new task runs once the attempt has ended. Unique is required, and Once is
// refused. It returns false only if a finished task with Once holds the key. The replacement of a
// canceled batch's member is not a member.
//
// Given a *sql.DB, ReplaceTask is a transaction by itself. See CancelTask for the requirements.
func (o *Outbox) ReplaceTask(ctx context.Context, tx Execer, task Task) (stored bool, err error) {
	tx, r, err := o.keyedRow(ctx, tx, "ReplaceTask", &task)
	if err != nil {
		return false, err
	}
	r.replaces = true
	err = o.tasks.inTx(ctx, tx, func(tx Execer) (err error) {
		stored, err = o.tasks.replace(ctx, tx, r)
		return err
	})
	return stored && err == nil, err
}

// keyedRow checks the arguments of a call that addresses a task by its key. It returns the Execer of checkWrite.
func (o *Outbox) keyedRow(ctx context.Context, tx Execer, call string, t *Task) (Execer, *row, error) {
	tx, err := checkWrite(ctx, tx, call)
	if err != nil {
		return nil, nil, err
	}
	r, err := o.checkKeyed(ctx, call, t)
	return tx, r, err
}

func (o *Outbox) checkKeyed(ctx context.Context, call string, t *Task) (*row, error) {
	r, refused := o.taskRow(t, "", o.config.currentTraceparent(ctx))
	switch {
	case refused != nil:
	case t.Unique == "":
		refused = &refusal{"Unique", "is empty", call + " finds the task by its type and unique key"}
	case t.Once:
		refused = &refusal{"Once", "cannot be used with " + call, "use AddTasks for a task that runs only once"}
	default:
		return &r, nil
	}
	return nil, refused.ofTask(0)
}

func (o *Outbox) replace(ctx context.Context, tx Execer, r *row) (bool, error) {
	changed, err := o.change(ctx, tx, r, o.replacement(r, replacedMark))
	if !changed && err == nil {
		if added, err := o.exec(ctx, tx, []row{*r}, r.needs); added > 0 || err != nil {
			return added > 0, err
		}
		// The INSERT has locked the row that holds the key, so that row cannot finish before this UPDATE.
		changed, err = o.update(ctx, tx, o.replacement(r, replacedMark).whereKey(r))
	}
	if !changed {
		return false, err
	}
	return true, o.leaveCanceledBatch(ctx, tx, r)
}

// change applies an update to the task that holds the key of r. On MySQL it goes by primary key,
// because an UPDATE of an absent key would lock a range of the unique index.
func (o *Outbox) change(ctx context.Context, tx Execer, r *row, u *taskUpdate) (bool, error) {
	if _, recorder := tx.(lockless); recorder || o.config.Dialect != MySQL {
		return o.update(ctx, tx, u.whereKey(r))
	}
	q, ok := tx.(querier)
	if !ok {
		return false, WithHint(fmt.Errorf("outrider: changing a task on MySQL needs the method QueryContext, which %T lacks", tx),
			"pass the *sql.Tx, or a type that embeds it")
	}
	id, err := o.findTask(ctx, q, r)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, o.explain(fmt.Errorf("outrider: find a task in %s: %w", o.table, err))
	}
	return o.update(ctx, tx, u.whereID(id))
}

type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// findTask returns the row ID of the task that holds the key of r, or sql.ErrNoRows. It takes no locks.
func (o *Outbox) findTask(ctx context.Context, q querier, r *row) (id int64, err error) {
	err = queryRow(ctx, q, []any{&id}, "SELECT id FROM "+o.table+" WHERE task_type = ? AND unique_now = ?", r.Type, r.indexKey())
	return id, err
}

// queryRow scans the first row of a query into dest, or returns sql.ErrNoRows.
func queryRow(ctx context.Context, q querier, dest []any, query string, args ...any) error {
	rows, err := q.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	if rows.Next() {
		return rows.Scan(dest...)
	}
	return cmp.Or(rows.Err(), sql.ErrNoRows)
}

func (o *Outbox) update(ctx context.Context, tx Execer, s *statement) (changed bool, err error) {
	var n int64
	result, err := tx.ExecContext(ctx, s.String(), s.args...)
	if err == nil {
		n, err = result.RowsAffected()
	}
	if err != nil {
		return false, o.explain(fmt.Errorf("outrider: update a task in %s: %w", o.table, err))
	}
	return n > 0, nil
}
