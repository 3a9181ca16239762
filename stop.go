package outrider

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// StopTaskByKey is like CancelTask, but also asks a running task to stop, as outrider skip does. It
// returns false if no waiting, running or failed task has the type and unique key.
//
// It does not wait for the handler, which learns of the request after the commit. If the handler then
// fails, the task is canceled and not retried; if it succeeds, the task is complete. A task that is
// added with its key in the meantime runs afterward, unless the stopped task has Once. See CancelTask for the requirements.
func (o *Outbox) StopTaskByKey(ctx context.Context, tx Execer, taskType, unique string) (found bool, err error) {
	tx, r, err := o.keyedRow(ctx, tx, "StopTaskByKey", &Task{Type: taskType, Unique: unique})
	if err != nil {
		return false, err
	}
	return o.tasks.cancel(ctx, tx, r, "")
}

// cancel cancels the task that holds the key of r, if it satisfies a condition. Otherwise, it discards
// the failed task that has freed the key, which an operator could still redrive.
func (o *Outbox) cancel(ctx context.Context, tx Execer, r *row, only string) (bool, error) {
	changed, err := o.change(ctx, tx, r, o.cancellation(only))
	if _, recorder := tx.(lockless); changed || recorder || err != nil {
		return changed, err
	}
	if allowed, err := o.mayLookUp(ctx, tx); !allowed {
		return false, err
	}
	status, _, err := o.readStatus(ctx, tx, o.selectByKey(r))
	if err != nil && !selectDenied(err) {
		return false, err
	}
	if status.State != TaskFailed || status.ID == "" {
		return false, nil
	}
	return o.stopByID(ctx, tx, status.ID)
}

// mayLookUp reports whether a lookup can be tried. On PostgreSQL, a denied query would abort the transaction.
func (o *Outbox) mayLookUp(ctx context.Context, tx Execer) (bool, error) {
	if !canQuery(tx) {
		return false, nil
	}
	if o.config.Dialect != Postgres {
		return true, nil
	}
	s := &statement{dialect: Postgres}
	s.WriteString("SELECT 1 WHERE has_table_privilege(")
	s.param(o.table, "::text")
	s.WriteString(", 'SELECT')")
	err := scanRow(ctx, tx, []any{new(int64)}, s)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return false, o.explain(fmt.Errorf("outrider: find a task in %s: %w", o.table, err))
	}
	return err == nil, nil
}

// StopTask is like StopTaskByKey, for the task that FindTask returns. It returns false if id is not
// a UUID. It also needs what FindTask needs: a tx that can run a query, and the feature task-lookup.
func (o *Outbox) StopTask(ctx context.Context, tx Execer, id string) (found bool, err error) {
	if tx, err = checkWrite(ctx, tx, "StopTask"); err != nil {
		return false, err
	}
	id, invalid := ParseID(id)
	if invalid != nil {
		return false, nil //nolint:nilerr // no task has such an ID
	}
	return o.tasks.stopByID(ctx, tx, id)
}

// stopByID updates by primary key, which locks no range of an index on MySQL.
func (o *Outbox) stopByID(ctx context.Context, tx Execer, id string) (bool, error) {
	u := o.cancellation("")
	u.WriteString(" WHERE id = ")
	if _, recorder := tx.(lockless); recorder || u.dialect == SQLite { // on SQLite, a write after a read cannot wait for the lock
		u.WriteString("(")
		o.writeRowQuery(&u.statement, id)
		u.WriteString(")")
	} else {
		var rowID int64
		query := &statement{dialect: u.dialect}
		o.writeRowQuery(query, id)
		err := scanRow(ctx, tx, []any{&rowID}, query)
		if errors.Is(err, sql.ErrNoRows) {
			return false, nil
		}
		if err != nil {
			return false, o.explainLookup(fmt.Errorf("outrider: find a task in %s: %w", o.table, err))
		}
		u.param(rowID, "")
	}
	// A replacement may have taken the row since the query.
	// Without coalesce, MariaDB would use the index of task_id, and lock a range of it.
	u.WriteString(" AND coalesce(")
	u.writeTaskID(id)
	u.WriteString(", false)")
	return o.update(ctx, tx, u.end())
}

// writeRowQuery writes the query for the row ID of a task.
func (o *Outbox) writeRowQuery(s *statement, id string) {
	s.WriteString("SELECT id FROM " + o.table + " WHERE ")
	s.writeTaskID(id)
	s.WriteString(newest)
}
