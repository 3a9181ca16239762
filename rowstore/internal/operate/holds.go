package operate

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// heldTypes returns the holds that the operation can end, because it makes tasks due.
func (op *operation) heldTypes(ctx context.Context) (map[string]time.Duration, error) {
	if !op.o.HasWorkers() || op.Action != store.Redrive && op.Action != store.Replay {
		return nil, nil
	}
	return op.o.Holds.ReadIfAllowed(ctx, op.o.DB)
}

// endHolds ends the holds of the changed tasks' types, so that these tasks can start now.
func (op *operation) endHolds(t *state.Tx, held map[string]time.Duration, changed []mapping.SortKey) error {
	if len(held) == 0 || len(changed) == 0 {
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
