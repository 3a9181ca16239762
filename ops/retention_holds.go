package ops

import (
	"context"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// withoutHeldRows removes the segments with events that an unfinished operation
// needs. A store accepts only whole segments. The rows of a partition are not known
// here, so any such operation holds it.
func (e *execution) withoutHeldRows(ctx context.Context, segments []store.Segment, hold opsdb.Hold) ([]store.Segment, error) {
	if e.noOperations || len(segments) == 0 {
		return segments, nil
	}
	holds, err := e.db.Retention.HoldsRows(ctx, e.cfg.Job, hold)
	if err != nil || !holds {
		return segments, wrap("check for unfinished operations", err)
	}
	var free []store.Segment
	for _, s := range segments {
		held, err := e.db.Retention.HeldRows(ctx, e.cfg.Job, hold, s.Rows)
		if err != nil {
			return nil, wrap("check for unfinished operations", err)
		}
		if len(held) == 0 && s.Partition == "" {
			free = append(free, s)
		}
	}
	return free, nil
}

// checkNotHeld returns store.ErrSegmentChanged if an operation has started to need
// a segment since it was listed.
func (e *execution) checkNotHeld(ctx context.Context, s store.Segment) error {
	free, err := e.withoutHeldRows(ctx, []store.Segment{s}, opsdb.HoldToChange)
	if err == nil && len(free) == 0 {
		return store.ErrSegmentChanged
	}
	return err
}
