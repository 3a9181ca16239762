package outrider

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"
)

// TaskState is the state of a task, as outrider show displays it.
type TaskState string

// The states of a task.
const (
	TaskQueued          TaskState = "Queued"    // due, and waiting for a worker
	TaskScheduled       TaskState = "Scheduled" // not due yet
	TaskRetrying        TaskState = "Retrying"  // not due yet, after an attempt or a deferral
	TaskRunning         TaskState = "Running"
	TaskCancelRequested TaskState = "Cancel requested" // running, and its handler is asked to stop
	TaskCompleted       TaskState = "Completed"
	TaskFailed          TaskState = "Failed" // runs again only if an operator retries it
	TaskCanceled        TaskState = "Canceled"
)

// TaskStatus is what FindTask and FindTaskByKey return.
type TaskStatus struct {
	// ID is empty only for a row that plain SQL has inserted without one on MySQL.
	ID    string
	State TaskState
	// Attempts includes a running or successful attempt, but no deferral or interruption.
	Attempts int
	// DueAt is the earliest time of the next attempt, or else of the latest one, in UTC. It is zero
	// if the task was due at once.
	DueAt time.Time
	// LastError is empty once the task is completed. It is not masked, and can contain personal data.
	LastError string
	// Result is what the handler of a completed task returned.
	Result string
	// ResultTruncated reports that Result is only the start of the result, followed by TruncatedMark.
	// The limit is 1 MiB.
	ResultTruncated bool
}

// TruncatedMark ends a stored result of which only the start could be kept.
const TruncatedMark = " [truncated]"

// RowScanner is an Execer that can run a query, but cannot return *sql.Rows. The adapter of package
// outriderpgx and outridertest.Recorder implement it.
type RowScanner interface {
	Execer
	// ScanRow scans the first row of a query into dest. Without a row, the error matches sql.ErrNoRows.
	ScanRow(ctx context.Context, dest []any, query string, args ...any) error
}

// FindTask returns the status of the task with an ID, or of the newest one if several have it. It
// returns false if id is not a UUID, or if there is no such task, as after retention has deleted it
// or ReplaceTask has overwritten it.
//
// db is a *sql.DB, *sql.Conn, *sql.Tx or RowScanner. The call runs one query, takes no row locks and
// needs no transaction. It needs the privilege that outrider migrate grants --with task-lookup prints.
func (o *Outbox) FindTask(ctx context.Context, db Execer, id string) (status TaskStatus, found bool, err error) {
	id, invalid := ParseID(id)
	if invalid != nil {
		return TaskStatus{}, false, nil //nolint:nilerr // no task has such an ID
	}
	s := o.tasks.selectStatus()
	s.writeTaskID(id)
	s.WriteString(newest)
	return o.tasks.readStatus(ctx, db, s)
}

// newest ends a query by task ID. The addition prevents a scan of the primary key.
const newest = " ORDER BY id + 0 DESC LIMIT 1"

// writeTaskID writes the condition for a checked ID.
func (s *statement) writeTaskID(id string) {
	if s.dialect == MySQL {
		s.WriteString("task_id = unhex(replace(")
		s.param(id, "")
		s.WriteString(", '-', ''))")
	} else {
		s.WriteString("task_id = ")
		s.param(id, "::uuid")
	}
}

// FindTaskByKey is like FindTask, for the task that holds a type and unique key. A task holds its key
// while it waits or runs, and with Once also afterwards. If no task holds the key, and the newest
// task that had it has failed, FindTaskByKey returns that task.
func (o *Outbox) FindTaskByKey(ctx context.Context, db Execer, taskType, unique string) (status TaskStatus, found bool, err error) {
	r, err := o.checkKeyed(ctx, "FindTaskByKey", &Task{Type: taskType, Unique: unique})
	if err != nil {
		return TaskStatus{}, false, err
	}
	return o.tasks.readStatus(ctx, db, o.tasks.selectByKey(r))
}

// selectByKey returns the query of FindTaskByKey. A failed task has moved its key to failed_key.
// The lengths are compared because MySQL ignores trailing spaces.
func (o *Outbox) selectByKey(r *row) *statement {
	s := o.selectStatus()
	s.WriteString("id = coalesce((SELECT id FROM " + o.table + " WHERE ")
	s.writeKey(r)
	if s.dialect != MySQL { // the predicate of the unique index
		s.WriteString(" AND (unique_kept OR " + unfinished + ")")
	}
	s.WriteString("), (SELECT max(id) FROM " + o.table + " AS f WHERE task_type = ")
	s.param(r.Type, "")
	s.WriteString(" AND failed_key = ")
	s.param(r.task.Unique, "")
	s.WriteString(" AND length(failed_key) = length(")
	s.param(r.task.Unique, "")
	s.WriteString(") AND status = 'FAILED' AND NOT superseded AND NOT EXISTS (SELECT 1 FROM " + o.table + " AS n WHERE n.unique_key = ")
	s.param(r.task.Unique, "")
	s.WriteString(" AND length(n.unique_key) = length(")
	s.param(r.task.Unique, "")
	s.WriteString(") AND n.task_type = f.task_type AND n.id > f.id)))")
	return s
}

// selectStatus returns the query of a TaskStatus, up to its condition. The states follow
// rowstore/internal/query.
func (o *Outbox) selectStatus() *statement {
	id, now, due, lastError, result := "task_id", sqliteNow, "available_at", "error", "result"
	switch o.config.Dialect {
	case Postgres:
		id, now, due = "task_id::text", "clock_timestamp()", "(extract(epoch from available_at) * 1000000)::bigint"
	case MySQL: // bytes do not depend on the connection's character set
		id = "lower(insert(insert(insert(insert(hex(task_id), 9, 0, '-'), 14, 0, '-'), 19, 0, '-'), 24, 0, '-'))"
		now, lastError, result = mysqlNow, "CAST(error AS BINARY)", "CAST(coalesce(long_result, result) AS BINARY)"
	}
	s := &statement{dialect: o.config.Dialect}
	s.WriteString("SELECT " + id + " AS task_id, CASE" +
		" WHEN status = 'DONE' THEN 'Completed' WHEN status = 'FAILED' THEN 'Failed' WHEN status = 'DISCARDED' THEN 'Canceled'" +
		" WHEN status = 'RUNNING' AND cancel_requested_at IS NOT NULL THEN 'Cancel requested' WHEN status = 'RUNNING' THEN 'Running'" +
		" WHEN available_at IS NULL OR available_at <= " + now + " THEN 'Queued'" +
		" WHEN attempts > 0 OR substr(error, 1, 10) = 'deferred: ' THEN 'Retrying' ELSE 'Scheduled' END AS state" +
		", attempts, " + due + " AS due" +
		", CASE WHEN status <> 'DONE' THEN " + lastError + " END AS error, CASE WHEN status = 'DONE' THEN " + result + " END AS result" +
		" FROM " + o.table + " WHERE ")
	return s
}

func (o *Outbox) readStatus(ctx context.Context, db Execer, s *statement) (TaskStatus, bool, error) {
	var id, state, lastError, result sql.NullString
	var attempts, due sql.NullInt64
	err := scanRow(ctx, db, []any{&id, &state, &attempts, &due, &lastError, &result}, s)
	if errors.Is(err, sql.ErrNoRows) {
		return TaskStatus{}, false, nil
	}
	if err != nil {
		return TaskStatus{}, false, o.explainLookup(fmt.Errorf("outrider: find a task in %s: %w", o.table, err))
	}
	status := TaskStatus{ID: id.String, State: TaskState(state.String), Attempts: int(attempts.Int64), LastError: lastError.String, Result: result.String}
	status.ResultTruncated = strings.HasSuffix(status.Result, TruncatedMark)
	if due.Valid {
		status.DueAt = time.UnixMicro(due.Int64).UTC()
	}
	return status, true, nil
}

// canQuery reports whether scanRow accepts db.
func canQuery(db Execer) bool {
	switch unwrap(db).(type) {
	case RowScanner, querier:
		return true
	}
	return false
}

func scanRow(ctx context.Context, db Execer, dest []any, s *statement) error {
	if isNil(db) {
		return errors.New("the database handle is nil")
	}
	switch db := unwrap(db).(type) {
	case RowScanner:
		return db.ScanRow(ctx, dest, s.String(), s.args...)
	case querier:
		return queryRow(ctx, db, dest, s.String(), s.args...)
	}
	return WithHint(fmt.Errorf("%T lacks the method QueryContext", db), "pass the *sql.DB or *sql.Tx, or a type that embeds it")
}

func (o *Outbox) explainLookup(err error) error {
	if !privilegeDenied(errorCode(err)) {
		return o.explain(err)
	}
	const fix = "grant SELECT on the table: outrider migrate grants --with task-lookup"
	return WithHint(fmt.Errorf("%w: %s", err, fix), fix)
}
