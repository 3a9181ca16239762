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

// holds are the task types and groups that are held, and the costs that delay tasks.
type holds struct {
	types, groups map[string]time.Duration
	debts         state.Debts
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
	present, err := o.Steering.Present(ctx)
	if present {
		held.groups, err = o.GroupHolds.ReadIfAllowed(ctx, o.DB)
	}
	return held, err
}

// endHolds ends the holds of the changed tasks' types and groups, so that these tasks can start now.
func (op *operation) endHolds(t *state.Tx, held holds, changed []mapping.SortKey) error {
	if len(changed) == 0 {
		return nil
	}
	if err := op.endTypeHolds(t, held.types, changed); err != nil || len(held.groups) == 0 {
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

func (op *operation) endTypeHolds(t *state.Tx, held map[string]time.Duration, changed []mapping.SortKey) error {
	if len(held) == 0 {
		return nil
	}
	rows, err := state.ReadOpen(t, op.o.Mapping, changed)
	ended := map[string]bool{}
	for _, r := range rows {
		if name := r.Record.Type; err == nil && held[name] > 0 && !ended[name] {
			ended[name], err = true, op.o.Holds.End(t, name)
		}
	}
	return err
}

// endDebts ends the debts that delay the changed tasks. A debt changes no row, so the retry of a queued task ends it
// too. That task is then added to the result.
func (op *operation) endDebts(t *state.Tx, debts state.Debts, changed []mapping.SortKey) ([]mapping.SortKey, error) {
	if !debts.Any() {
		return changed, nil
	}
	queued, err := op.namedPending(t)
	if err != nil {
		return nil, err
	}
	keys := slices.Concat(changed, mapping.Without(queued, changed))
	if len(keys) == 0 {
		return changed, nil
	}
	rows, err := state.ReadOpen(t, op.o.Mapping, keys)
	if err != nil {
		return nil, err
	}
	ended := map[string]bool{}
	for _, r := range rows {
		for _, name := range debts.Of(r.Record.Type) {
			if ended[name] = true; !slices.Contains(changed, r.Key) {
				changed = append(changed, r.Key)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ended)) {
		if err := op.o.Costs.End(t, name); err != nil {
			return nil, err
		}
	}
	return changed, nil
}

// namedPending returns the pending tasks that a retry has named by their IDs.
func (op *operation) namedPending(t *state.Tx) ([]mapping.SortKey, error) {
	if !op.Named || op.Action != store.Redrive || len(op.keys) == 0 {
		return nil, nil
	}
	if ok, err := op.destinationMatches(t); err != nil || !ok {
		return nil, err
	}
	return op.o.Keys.Filter(t, mapping.Without(op.keys, op.unselected), op.o.Where.Pending, ``)
}
