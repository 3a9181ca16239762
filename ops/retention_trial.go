package ops

import (
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// errRollBack ends a trial deletion that would have succeeded.
var errRollBack = errors.New("roll back the trial deletion")

// archiveIfDeletable is archiveAndDrop. If the previous run failed, it first tries a deletion
// and rolls it back. Otherwise a lasting cause, such as a missing privilege, would add an
// archive of the same events on every run.
func (e *execution) archiveIfDeletable(ctx context.Context, segments []store.Segment) error {
	i := slices.IndexFunc(segments, func(s store.Segment) bool { return s.Events > 0 })
	if i >= 0 && !e.DryRun && e.run.Archived == 0 {
		if err := e.tryDropAfterFailure(ctx, segments[i]); err != nil {
			return err
		}
	}
	return e.archiveAndDrop(ctx, segments)
}

func (e *execution) tryDropAfterFailure(ctx context.Context, s store.Segment) error {
	runs, err := e.db.Jobs.History(ctx, e.cfg.Job, 2) // this run and the previous one
	if err != nil || len(runs) < 2 || runs[1].Outcome != opsdb.Failed {
		return wrap("read the previous run", err)
	}
	err = e.step(ctx, func() error {
		return e.store.Drop(ctx, s, func(context.Context, outrider.Execer) error { return errRollBack })
	})
	if errors.Is(err, errRollBack) || errors.Is(err, store.ErrSegmentChanged) {
		return nil
	}
	return wrap("delete expired events", err)
}
