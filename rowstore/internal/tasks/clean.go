package tasks

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
)

// cleaner deletes finished tasks.
type cleaner struct {
	o        *state.Outbox
	security *tablecheck.RowSecurity
}

// Clean implements store.Tasks. It needs published_at, which shows when a task was finished.
func (c *cleaner) Clean(ctx context.Context, keep time.Duration) (int, error) {
	o := c.o
	if o.PublishedAt == "" {
		return 0, outrider.WithHint(fmt.Errorf("rowstore: table %s: cannot remove finished tasks because no column is mapped for the completion time", o.Name),
			"map that column as published_at, or delete finished tasks with your own job")
	}
	if err := errors.Join(o.CheckTimes(true), c.security.Check(ctx, "DELETE")); err != nil {
		return 0, fmt.Errorf("rowstore: remove finished tasks: %w", err)
	}
	finished := o.Quoted + ` where (` + o.Where.StatusIs(o.Status.Published) + ` or ` + o.Where.StatusIs(o.Status.Discarded) + `)`
	expired, retainable := ` and `+o.Times.OldestBefore(o.PublishedAt, keep), o.Retainable()
	if kept, err := o.Batches.Kept(ctx); err != nil {
		return 0, fmt.Errorf("rowstore: remove finished tasks: %w", err)
	} else if kept != `` {
		finished += ` and not (` + kept + `)`
	}
	var n int
	rejected, err := o.DB.WriteRows(connpool.As(ctx, connpool.Background), func(t *state.Tx) error {
		keys, err := o.Keys.Select(t, finished+retainable+expired+` limit `+strconv.Itoa(state.MaintenanceBatch)+o.SkipLocked())
		if n = len(keys); err != nil || n == 0 {
			return err
		}
		if err := o.FailedKeys.RecordSuccessors(t, keys); err != nil {
			return err
		}
		if err := o.Rows.Delete(t, keys, `1 = 1`); err != nil {
			return err
		}
		return o.Finisher.DeleteState(t, t.Rejected.Others(keys))
	})
	if n -= len(rejected.Rows); err == nil && n <= 0 {
		err = rejected.Err(o.Mapping)
	}
	if err == nil && n <= 0 && retainable != `` && o.OutsideWhere == "" {
		var kept []mapping.SortKey
		if kept, err = o.Keys.Select(o.DB.With(ctx), finished+` and `+mapping.Unless(retainable)+expired+` limit 1`); len(kept) > 0 {
			err = mapping.ErrOutsideWhere
		}
	}
	if err != nil {
		return 0, fmt.Errorf("rowstore: remove finished tasks: %w", err)
	}
	return n, nil
}
