package outrider

import (
	"context"
	"database/sql"
	"errors"
)

// BatchState is the state of a batch.
type BatchState string

// The states of a batch.
const (
	BatchOpen      BatchState = "Open"      // it waits for a member
	BatchCompleted BatchState = "Completed" // the task that follows it, if any, is enqueued
	BatchCanceled  BatchState = "Canceled"
)

// BatchStatus is what FindBatch returns. It counts the members that retention has not deleted, which it does only after the batch has ended.
type BatchStatus struct {
	State BatchState
	// Total is the sum of the other counts. Pending members are queued, scheduled or retrying, or follow a batch that is still open.
	Total, Pending, Running, Completed, Failed, Canceled int
	// ThenID is the ID of the task that follows the batch, or empty. FindTask finds it once the batch has ended.
	ThenID string
}

// FindBatch counts the members of a batch by state, with one query. It takes no row locks and needs no
// transaction. See FindTask for db.
func (o *Outbox) FindBatch(ctx context.Context, db Execer, name string) (status BatchStatus, found bool, err error) {
	if err := checkBatchName("name", name); err != nil {
		return BatchStatus{}, false, err
	}
	var state string
	var then sql.NullString
	var waiting, pending, running, completed, failed, canceled int64
	err = scanRow(ctx, db, []any{&state, &then, &waiting, &pending, &running, &completed, &failed, &canceled}, o.tasks.selectBatch(name))
	if errors.Is(err, sql.ErrNoRows) {
		return BatchStatus{}, false, nil
	}
	if err != nil {
		return BatchStatus{}, false, o.tasks.explainBatch(err)
	}
	if pending += waiting; state == "CANCELED" { // no worker starts these, but none may have discarded them yet
		pending, failed, canceled = 0, 0, canceled+pending+failed
	}
	return BatchStatus{
		State: map[string]BatchState{"OPEN": BatchOpen, "COMPLETED": BatchCompleted, "CANCELED": BatchCanceled}[state], ThenID: then.String,
		Total: int(pending + running + completed + failed + canceled), Pending: int(pending), Running: int(running),
		Completed: int(completed), Failed: int(failed), Canceled: int(canceled),
	}, true, nil
}

func (o *Outbox) selectBatch(name string) *statement {
	s, status := &statement{dialect: o.config.Dialect}, "status"
	if s.dialect == MySQL { // the index has this copy
		status = "batch_status"
	}
	s.WriteString("SELECT b.status, " + o.followerID() + " AS task_id, (SELECT count(*) FROM " + o.batches +
		" AS c WHERE c.parent = b.name AND c.ended_at IS NULL) AS waiting, m.* FROM " + o.batches + " AS b, (SELECT ")
	for i, count := range [][2]string{{"PENDING", "pending"}, {"RUNNING", "running"}, {"DONE", "completed"}, {"FAILED", "failed"}, {"DISCARDED", "canceled"}} {
		if i > 0 {
			s.WriteString(", ")
		}
		s.WriteString("count(CASE WHEN " + status + " = '" + count[0] + "' THEN 1 END) AS " + count[1])
	}
	s.WriteString(" FROM " + o.table + " WHERE batch = ")
	s.param(name, "")
	s.WriteString(") AS m WHERE b.name = ")
	s.param(name, "")
	return s
}

func (o *Outbox) followerID() string {
	if o.config.Dialect == Postgres {
		return "task_id::text"
	}
	return "task_id"
}

// CancelBatch cancels an open batch. After the commit, none of its members starts, running ones are asked to
// stop, later additions are dropped, and the task that follows it does not run. The call changes only the
// batch's row, whatever its size; workers then discard the members.
//
// If the batch has already completed, CancelBatch is StopTask for the task that follows it. It returns false
// if there was nothing to cancel. On MySQL under REPEATABLE READ, it does not find a batch that was committed
// after the transaction's first read.
func (o *Outbox) CancelBatch(ctx context.Context, tx Execer, name string) (canceled bool, err error) {
	if tx, err = checkWrite(ctx, tx, "CancelBatch"); err != nil {
		return false, err
	}
	if err := checkBatchName("name", name); err != nil {
		return false, err
	}
	t := o.tasks
	var then sql.NullString
	find := func() (bool, error) {
		err := scanRow(ctx, tx, []any{&then}, t.batchStatement("SELECT "+t.followerID()+" FROM ", "", name))
		if errors.Is(err, sql.ErrNoRows) {
			return false, nil
		}
		return err == nil, t.explainBatch(err)
	}
	if t.config.Dialect == MySQL { // an UPDATE of an absent name would block the creation of other batches
		if found, err := find(); !found {
			return false, err
		}
	}
	update := t.batchStatement("UPDATE ", " SET status = 'CANCELED'", name)
	update.WriteString(" AND status = 'OPEN'")
	if n, err := t.execBatch(ctx, tx, update); n > 0 || err != nil {
		return err == nil, err
	}
	if found, err := find(); !found || !then.Valid {
		return false, err
	}
	return t.stopByID(ctx, tx, then.String)
}
