package state

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/store"
)

// PhaseOf returns the phase of a task that has a status.
func PhaseOf(status string) store.TaskPhase {
	return map[string]store.TaskPhase{
		"PENDING": store.PhasePending, "RUNNING": store.PhaseRunning, "DONE": store.PhaseCompleted, "FAILED": store.PhaseFailed, "DISCARDED": store.PhaseCanceled,
	}[status]
}

// Require returns errors.ErrUnsupported, with a hint, if the table is adopted.
func (b Batches) Require() error { return b.o.RequireNativeTasks("batches") }

// CheckFailureHandlers returns errors.ErrUnsupported, with a hint, if the table is adopted or the role cannot insert tasks.
func (b Batches) CheckFailureHandlers(ctx context.Context) error {
	o := b.o
	if err := o.RequireNativeTasks("failure handlers"); err != nil {
		return err
	}
	return b.Explain(o.DB.Write(ctx, func(t *Tx) error {
		_, err := t.Exec(`insert into ` + o.Quoted + ` (task_type, failure) select task_type, failure from ` + o.Quoted + ` where 1 = 0`)
		return err
	}))
}

// Explain is ExplainBatchDenial for an operator's call. A denial also matches errors.ErrUnsupported.
func (Batches) Explain(err error) error {
	if sqldb.IsDenied(err) {
		return Unsupported(ExplainBatchDenial(err))
	}
	return err
}

// read returns the batches that a query selects. from is the part that follows FROM, where the table has the alias b.
func (b Batches) read(q sqldb.Querier, from string, args ...any) (batches []store.Batch, err error) {
	created := `b.created_at`
	switch b.o.Kind() {
	case outrider.Postgres:
		created = `(extract(epoch from b.created_at) * 1000000)::bigint`
	case outrider.MySQL:
		created = `cast(unix_timestamp(b.created_at) * 1000000 as signed)`
	case outrider.SQLite: // it stores microseconds
	}
	states := map[string]outrider.BatchState{BatchOpen: outrider.BatchOpen, BatchCompleted: outrider.BatchCompleted, BatchCanceled: outrider.BatchCanceled}
	err = q.Rows(func(r *sql.Rows) error {
		var x store.Batch
		var status, waitsFor, problem, id, taskType, parent sql.NullString
		var micros int64
		err := r.Scan(&x.Name, &status, &x.Ended, &waitsFor, &problem, &micros, &id, &taskType, &parent)
		x.State, x.WaitsFor, x.Problem, x.CreatedAt = states[status.String], PhaseOf(waitsFor.String), problem.String, time.UnixMicro(micros).UTC()
		x.ThenID, x.ThenType, x.Parent = id.String, taskType.String, parent.String
		batches = append(batches, x)
		return err
	}, `select b.name, b.status, b.ended_at is not null, case when b.ended_at is null then `+b.WaitsFor()+` end, b.problem, `+created+`,
		b.task_id, b.task_type, b.parent from `+from, args...)
	return batches, err
}

// Unended returns up to limit batches that have not ended.
func (b Batches) Unended(q sqldb.Querier, limit int) ([]store.Batch, error) {
	return b.read(q, b.o.ForceIndex(`{batches} b`, "outbox_task_batches_ended_idx")+` where b.ended_at is null order by b.status, b.name limit `+strconv.Itoa(limit))
}

// Find returns a batch with the counts of outrider.Outbox.FindBatch, or store.ErrUnknownBatch.
func (b Batches) Find(q sqldb.Querier, name string) (store.Batch, error) {
	found, err := b.read(q, `{batches} b where b.name = ?`, name)
	if err != nil {
		return store.Batch{}, err
	} else if len(found) == 0 || found[0].Name != name { // MySQL ignores trailing spaces
		return store.Batch{}, store.ErrUnknownBatch
	}
	column, counts := `status`, map[string]int{}
	if b.o.Kind() == outrider.MySQL { // the index has this copy
		column = `batch_status`
	}
	err = q.Rows(func(r *sql.Rows) error {
		var status string
		var n int
		err := r.Scan(&status, &n)
		counts[status] += n
		return err
	}, `select `+column+`, count(*) from `+b.o.ForceIndex(b.o.Quoted, BatchIndex)+` where batch = ? group by `+column+`
		union all select 'PENDING', count(*) from {batches} where parent = ?`, name, name)
	p := &store.BatchProgress{Pending: counts["PENDING"], Running: counts["RUNNING"], Completed: counts["DONE"], Failed: counts["FAILED"], Canceled: counts["DISCARDED"]}
	if p.Total = p.Pending + p.Running + p.Completed + p.Failed + p.Canceled; found[0].State == outrider.BatchCanceled {
		p.Pending, p.Failed, p.Canceled = 0, 0, p.Canceled+p.Pending+p.Failed // workers may not have discarded them yet
	}
	if found[0].Progress = p; err != nil || found[0].Ended {
		return found[0], err
	}
	children, err := b.read(q, `{batches} b where b.parent = ? limit `+strconv.Itoa(store.MaxRows), name)
	if i := slices.IndexFunc(children, store.Batch.Stuck); i >= 0 {
		found[0].StuckChild = children[i].Name
	}
	return found[0], err
}
