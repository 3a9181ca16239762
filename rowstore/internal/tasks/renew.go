package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// renewer extends the claims of running tasks.
type renewer struct {
	o        *state.Outbox
	owners   ownership
	contents contentGuard
}

// Renew implements store.Tasks. Without claimed_by, a claim cannot be extended.
func (r *renewer) Renew(ctx context.Context, task *store.Task) (time.Time, error) {
	o := r.o
	c, err := claimOf(task)
	if err != nil || o.ClaimedBy == "" {
		return task.Until, err
	}
	extended, until := time.Now().Add(o.StuckAfter), time.Time{}
	err = o.Background.Write(ctx, func(t *state.Tx) error {
		in, args := o.Keys.In(c.keys())
		owned := r.owners.owned()
		find := func(lock string) error {
			return t.Row([]any{new(int)}, `select 1 from `+o.ByID+` where `+o.Narrow(in, owned)+lock, append(args, c.fence)...)
		}
		err := find(o.SkipLocked())
		if errors.Is(err, sql.ErrNoRows) {
			if err = find(``); errors.Is(err, sql.ErrNoRows) {
				return r.owners.whyLost(t, c)
			}
			if c.completing.Load() { // no worker can claim the row while the handler's transaction locks it
				until = extended
			}
			return err
		}
		if err != nil {
			return err
		}
		c.completing.Store(false) // the handler's transaction was rolled back
		until = extended
		return r.contents.ignoringUpdate(t, c, func() error {
			return o.Rows.Update(t, c.keys(), o.Rows.Change().Now(o.ClaimedAt), owned, c.fence)
		})
	})
	if err != nil {
		return time.Time{}, fmt.Errorf("rowstore: renew task %s: %w", task.Row, err)
	}
	return until, nil
}
