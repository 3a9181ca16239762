package batches

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// cancelTime limits the work of one sweep on canceled batches, so that the next one finds the open batches that need it.
const cancelTime = 5 * time.Second

// cancel discards the members of canceled batches, and ends each batch once none of them is left to run.
//
// The application's call changes only the row of the batch, so it locks no task, and no gap of an index on MySQL. Until this
// step, claims and outcomes read that row to keep members from starting. A member that another transaction has locked is left to a later sweep.
func (r *Runner) cancel(ctx context.Context, names []string) (err error) {
	deadline := time.Now().Add(cancelTime)
	for i, name := range names {
		for more := true; more; {
			var stepErr error
			more, stepErr = r.discardSome(ctx, name)
			err, more = errors.Join(err, stepErr), more && stepErr == nil && time.Now().Before(deadline)
		}
		if i+1 < len(names) && !time.Now().Before(deadline) {
			names, r.after[state.BatchCanceled] = names[:i+1], name
			break
		}
	}
	for chunk := range slices.Chunk(names, maxNames) {
		_, endErr := r.end(ctx, chunk, `status = 'CANCELED' and coalesce(`+r.o.Batches.WaitsFor()+`, 'DISCARDED') = 'DISCARDED'`)
		err = errors.Join(err, endErr)
	}
	return err
}

// discardSome reports whether further members may be left.
func (r *Runner) discardSome(ctx context.Context, name string) (more bool, err error) {
	o, limit := r.o, ` limit `+strconv.Itoa(state.MaintenanceBatch)+r.o.SkipLocked()
	discard := o.Rows.Change().Finish(store.Discarded).Set("unique_kept", `false`) // as the clients' calls cancel a task
	stop := o.Rows.Change().Set("cancel_requested_at", o.Times.NowPlus(o.ClaimedAt, `0`))
	rejected, err := o.Background.WriteRows(ctx, func(t *state.Tx) error {
		children, err := selectNames(t, `parent = ? and status = 'OPEN'`+limit, name)
		if more = len(children) == state.MaintenanceBatch; err == nil && len(children) > 0 {
			in, args := o.Batches.Named(children)
			_, err = t.Exec(`update {batches} set status = 'CANCELED' where `+in, args...)
		}
		if err != nil {
			return err
		}
		for _, step := range []struct {
			from   string
			change *state.Change
		}{
			{o.Batches.Members(`?`, "RUNNING") + ` and cancel_requested_at is null`, stop},
			{o.Batches.Members(`?`, "PENDING"), discard},
			{o.Batches.Members(`?`, "FAILED"), discard},
		} {
			keys, err := o.Keys.Select(t, step.from+limit, name)
			if err == nil {
				err = o.Rows.Update(t, keys, step.change, `1 = 1`)
			}
			if more = more || len(keys) == state.MaintenanceBatch; err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	return more, rejected.Err(o.Mapping)
}
