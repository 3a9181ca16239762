package state

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
)

// BatchIndex is the index of outbox_tasks on the batch and status of its members.
const BatchIndex = "outbox_tasks_batch_idx"

// maxContentType is the length of outbox_tasks.content_type on MySQL.
const maxContentType = 255

// The values of the column status of {batches}.
const (
	BatchOpen      = "OPEN"
	BatchCompleted = "COMPLETED"
	BatchCanceled  = "CANCELED"
)

// Batches reads and ends the rows of {batches}. Only outbox_tasks has batches.
//
// A batch stores no counter. The task that follows it waits in the batch's row, where no claim, retry or
// replacement of any release can reach it. Ending a batch moves that task to outbox_tasks, under the lock of
// the row. An application takes the same lock to add members, so a query that follows the lock sees them all.
type Batches struct{ o *Outbox }

// Members returns the part of a query from the table to the end of a condition, for the members of a batch that have
// a status other than DONE. name is an expression.
func (b Batches) Members(name, status string) string {
	o := b.o
	if o.Kind() == outrider.MySQL {
		return o.ForceIndex(o.Quoted, BatchIndex) + ` where batch = ` + name + ` and batch_status = '` + status + `'`
	}
	return o.Quoted + ` where batch = ` + name + ` and nullif(status, 'DONE') = '` + status + `'`
}

// WaitsFor returns an expression for what the batch with the alias b waits for. That is the first of RUNNING, PENDING,
// FAILED and DISCARDED that a member has, or NULL if all have completed. A task that still follows another batch is PENDING.
// It reads at most five index entries, whatever the size of the batch. End clears the column parent, because a
// condition on ended_at would let the database read all open batches instead.
func (b Batches) WaitsFor() string {
	members := `(select max(nullif(m.status, 'DONE')) from ` + b.o.Quoted + ` m where m.batch = b.name)`
	if b.o.Kind() == outrider.MySQL { // which would read all members for a maximum in a dependent subquery
		members = `null`
		for _, status := range []string{"DISCARDED", "FAILED", "PENDING", "RUNNING"} {
			members = `(select '` + status + `' from ` + b.Members(`b.name`, status) + ` limit 1), ` + members
		}
	}
	return `coalesce((select 'PENDING' from {batches} c where c.parent = b.name limit 1), ` + members + `)`
}

// AnyMember returns an expression that is NULL unless the batch with the alias b has a member in any state.
func (b Batches) AnyMember() string {
	order := ` order by nullif(m.status, 'DONE')` // otherwise PostgreSQL can scan the table
	if b.o.Kind() == outrider.MySQL {
		order = ``
	}
	return `(select 1 from ` + b.o.Quoted + ` m where m.batch = b.name` + order + ` limit 1)`
}

// End ends locked batches whose status is OPEN or CANCELED. It enqueues the task that follows each. If the batch is canceled, that
// task is discarded and erased, so that no restore and redrive can run it without the members.
func (b Batches) End(t *Tx, names []string) error {
	if len(names) == 0 {
		return nil
	}
	in, args := b.Named(names)
	var followers []NewTask
	err := t.Rows(func(r *sql.Rows) error {
		var n NewTask
		var id, headers, parent sql.NullString
		err := r.Scan(&id, &n.Type, &n.Payload, &n.ContentType, &headers, &n.Group, &n.Priority, &parent, &n.Canceled)
		if n.ID, _ = outrider.ParseID(id.String); n.ID == "" { // plain SQL need not give one
			n.ID = outrider.NewID()
		}
		if n.Headers, n.Batch = headers.String, parent.String; n.Canceled {
			n.Payload, n.ContentType = nil, Truncate(expiry.ErasedPrefix+n.ContentType, maxContentType)
		}
		followers = append(followers, n)
		return err
	}, `select task_id, task_type, payload, content_type, headers, group_key, priority, parent, status = 'CANCELED'
		from {batches} where task_type is not null and `+in, args...)
	if err = cmp.Or(err, b.o.InsertTasks(t, followers)); err != nil {
		return err
	}
	_, err = t.Exec(`update {batches} set status = case when status = 'OPEN' then 'COMPLETED' else 'CANCELED' end, ended_at = `+t.Now()+`,
		payload = null, headers = null, parent = null, problem = null where `+in, args...)
	return err
}

// Named returns the condition that a row of {batches} has one of some names.
func (b Batches) Named(names []string) (where string, args []any) {
	for _, name := range names {
		args = append(args, name)
	}
	return b.o.InList(`name`, "text", args)
}

// QueueCanceled queues a query that calls found for those of some batches whose members must not run.
func (b Batches) QueueCanceled(t *Tx, names []string, found func(name string)) error {
	if len(names) == 0 {
		return nil
	}
	in, args := b.Named(names)
	return ExplainBatchDenial(t.Queue(func(r *sql.Rows) error {
		var name string
		err := r.Scan(&name)
		found(name)
		return err
	}, `select name from {batches} where status = 'CANCELED' and ended_at is null and `+in, args...))
}

// Kept returns the condition for the tasks that retention must keep, because their batch has not ended, or "". Deleting a
// canceled member would complete its batch. A role that cannot read {batches} keeps all members.
func (b Batches) Kept(ctx context.Context) (string, error) {
	if !b.o.NativeTasks {
		return ``, nil
	}
	batch := b.o.Qualified("batch")
	err := b.o.Background.Rows(ctx, nil, `select name from {batches} where 1 = 0`)
	if sqldb.IsDenied(err) {
		return batch + ` is not null`, nil
	}
	if err != nil {
		return ``, err
	}
	return `case when ` + batch + ` is not null then (select 1 from {batches} b where b.name = ` + batch + ` and b.ended_at is null) end is not null`, nil
}

// ExplainBatchDenial adds the command that grants a missing privilege for batches or failure tasks. It is in the
// error's text too, because the reports of a failing worker have only that.
func ExplainBatchDenial(err error) error {
	const fix = "apply the output of outrider migrate grants --with batches"
	if sqldb.IsDenied(err) {
		return outrider.WithHint(fmt.Errorf("the role lacks a privilege for batches and failure handlers (%s): %w", fix, err), fix)
	}
	return err
}
