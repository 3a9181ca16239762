package operate

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const unfinishedFailureTask = `status in ('PENDING', 'FAILED')`

// lockFailureTasks locks the failure tasks of the locked tasks that a redrive has selected. It returns the tasks
// to redrive, and the failure tasks to discard, which would otherwise report a failure that no longer holds.
// It omits a task whose failure handler is running, and a failure task that was selected with its task.
func (op *operation) lockFailureTasks(t *state.Tx, keys []mapping.SortKey) (redriven []mapping.SortKey, obsolete []state.StoredFailureTask, err error) {
	o := op.o
	if !o.NativeTasks || len(keys) == 0 {
		return keys, nil, nil
	}
	var failed []*mapping.Row
	in, args := o.Keys.In(keys)
	err = o.Records.Each(t, func(r *mapping.Row) { failed = append(failed, r) },
		`select `+o.Records.Bare+` from `+o.ByID+` where `+o.Narrow(in, `status = 'FAILED' and failure_enqueued`), args...)
	if err != nil {
		return nil, nil, err
	}
	found, err := state.FindFailureTasks(t, o.Mapping, failed)
	if err != nil {
		return nil, nil, err
	}
	// A lock through the index of the keys would also block inserts on MySQL.
	locked, err := o.Keys.Filter(t, failureTaskKeys(found), `1 = 1`, t.ForUpdate())
	if err != nil {
		return nil, nil, err
	}
	running, err := o.Keys.Filter(t, locked, o.Where.Claimed, t.ForUpdate())
	var busy []mapping.SortKey
	for _, f := range found {
		if slices.Contains(running, f.Key) {
			busy = append(busy, f.Failed)
		}
	}
	obsolete = slices.DeleteFunc(found, func(f state.StoredFailureTask) bool { return slices.Contains(busy, f.Failed) })
	return mapping.Without(keys, append(busy, failureTaskKeys(obsolete)...)), obsolete, err
}

// discardFailureTasks discards the pending and failed ones, unless the database has rejected the redrive of their task.
func (op *operation) discardFailureTasks(t *state.Tx, obsolete []state.StoredFailureTask) error {
	obsolete = slices.DeleteFunc(obsolete, func(f state.StoredFailureTask) bool { return t.Rejected.Has(f.Failed) })
	keys, err := op.o.Keys.Filter(t, failureTaskKeys(obsolete), unfinishedFailureTask, t.ForUpdate())
	if err != nil || len(keys) == 0 {
		return err
	}
	// Without Rejected, a rejection of these rows fails the whole redrive.
	if err := op.o.Finisher.Finish(&state.Tx{Tx: t.Tx}, keys, store.Discarded, unfinishedFailureTask); err != nil {
		return err
	}
	return op.o.States.Delete(t, keys)
}

func failureTaskKeys(tasks []state.StoredFailureTask) (keys []mapping.SortKey) {
	for _, f := range tasks {
		keys = append(keys, f.Key)
	}
	return keys
}
