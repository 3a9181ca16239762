package operate

import (
	"context"
	"database/sql"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// holds are the task types and groups that are held, and the debts that delay tasks.
type holds struct {
	types, groups map[string]time.Duration
	debts         state.Debts
	waiting       []mapping.SortKey // see readWaiting
}

// heldTypes returns the holds that the operation can end, because it makes tasks due.
func (op *operation) heldTypes(ctx context.Context) (held holds, err error) {
	o := op.o
	if !o.HasWorkers() || op.Action != store.Redrive && op.Action != store.Replay {
		return held, nil
	}
	if held.types, err = o.Holds.ReadIfAllowed(ctx, o.DB); err != nil {
		return held, err
	}
	if held.debts, err = o.Costs.ReadDebts(ctx, o.DB); err != nil {
		return held, err
	}
	if o.NativeTasks {
		held.groups, err = o.GroupHolds.ReadIfAllowed(ctx, o.DB)
	}
	return held, err
}

// readWaiting must precede the change. Only the retry of a task that was already waiting ends a debt. The redrive of
// failed tasks says nothing about the reports, and would erase the debt of each task that it starts.
func (op *operation) readWaiting(t *state.Tx, held *holds) (err error) {
	if held.debts.Any() && len(op.keys) > 0 {
		held.waiting, err = op.o.Keys.Filter(t, op.keys, op.o.Where.Pending, ``)
	}
	return err
}

// endHolds ends the holds and debts of the changed tasks' types and groups, so that these tasks can start now.
func (op *operation) endHolds(t *state.Tx, held holds, changed []mapping.SortKey) error {
	if len(changed) == 0 {
		return nil
	}
	if err := op.endTypeHolds(t, held, changed); err != nil || len(held.groups) == 0 {
		return err
	}
	var names []string
	in, args := op.o.Keys.In(changed)
	err := t.Rows(func(r *sql.Rows) error {
		var taskType, group string
		err := r.Scan(&taskType, &group)
		names = append(names, state.GroupName(taskType, group))
		return err
	}, `select distinct task_type, group_key from `+op.o.ByID+` where `+in, args...)
	for _, name := range names {
		if err == nil && held.groups[name] > 0 {
			err = op.o.GroupHolds.End(t, name)
		}
	}
	return err
}

func (op *operation) endTypeHolds(t *state.Tx, held holds, changed []mapping.SortKey) error {
	if len(held.types) == 0 && !held.debts.Any() {
		return nil
	}
	rows, err := state.ReadOpen(t, op.o.Mapping, changed)
	types := map[string]bool{} // true if a task of the type was waiting
	for _, r := range rows {
		types[r.Record.Type] = types[r.Record.Type] || slices.Contains(held.waiting, r.Key)
	}
	for _, name := range slices.Sorted(maps.Keys(types)) {
		if err == nil && held.types[name] > 0 {
			err = op.o.Holds.End(t, name)
		}
		if err == nil && types[name] {
			err = op.o.Costs.EndDebts(t, held.debts, name)
		}
	}
	return err
}
