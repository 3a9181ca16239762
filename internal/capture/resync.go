package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// catchUpTimeout limits how long a resync waits for a relay to empty the slot.
const catchUpTimeout = 2 * time.Minute

// Repair is what a resync would do.
type Repair struct {
	*Plan
	// Rows is the number of rows without an event, and Reused that of the events that need a new ID.
	Rows, Reused int64
	// KeepsSlot reports that log capture still works, so its slot is not replaced.
	KeepsSlot bool
	// NeedsRelay reports that a relay must first start to read that slot.
	NeedsRelay bool
}

// PlanResync returns ErrIntact if capture works and there is nothing to copy.
func (db DB) PlanResync(ctx context.Context, spec Spec, status *Status, rows Backfill) (*Repair, error) {
	if err := status.Err(); errors.Is(err, ErrNotInstalled) || errors.Is(err, ErrUnknown) || errors.Is(err, ErrMismatch) {
		return nil, err
	}
	p, err := db.PlanFor(ctx, spec, status)
	if err != nil {
		return nil, err
	}
	p.resync = true
	if err := p.checkPartitions(ctx); err != nil {
		return nil, err
	}
	r := &Repair{Plan: p, KeepsSlot: p.Mode == Log && (status.Health != Lost || status.Continues)}
	r.NeedsRelay = r.KeepsSlot && !status.Slot.Active
	if r.Rows, err = p.CountMissing(ctx, rows); err != nil {
		return nil, err
	}
	if p.Rows == nil {
		if r.Reused, err = p.reuseSearch().countAll(ctx); err != nil {
			return nil, err
		}
	}
	if status.Health != Lost && r.Rows+r.Reused == 0 {
		return nil, outrider.WithHint(ErrIntact, "if events are late, run: outrider status")
	}
	return r, nil
}

// Err returns why the resync cannot run now, or nil.
func (r *Repair) Err() error {
	if !r.NeedsRelay {
		return nil
	}
	return outrider.WithHint(fmt.Errorf("no relay reads slot %s, which may still supply these rows", r.Slot), "start a relay, then repeat this command")
}

// Resync copies the rows that have no event in the outbox, and the events whose ID was reused.
// It replaces the trigger, and the slot if capture has stopped.
func (a Admin) Resync(ctx context.Context, spec Spec, rows Backfill) (r Result, err error) {
	err = a.locked(ctx, &spec.Mapping, func(status *Status) error {
		repair, err := a.DB.PlanResync(ctx, spec, status, rows)
		if err != nil {
			return err
		}
		if err := repair.Err(); err != nil {
			return err
		}
		// Relays must not use a new slot before the rows are copied.
		if err := a.DB.RecordLoss(ctx, status); err != nil {
			return err
		}
		if err := a.prepareCopy(ctx, repair.Plan, rows); err != nil {
			return err
		}
		if repair.Reused > 0 {
			if err := repair.useContentIDs(ctx); err != nil {
				return err
			}
		}
		if repair.KeepsSlot {
			r.Copied, err = repair.copyBesideSlot(ctx, rows)
		} else {
			r.Copied, err = a.mechanism(repair.Mode).Attach(ctx, repair.Plan, status.Stored(), rows)
		}
		if err != nil {
			return err
		}
		a.dropMovedTrigger(ctx, status)
		if repair.ContentIDs() {
			r.Reissued, err = repair.reuseSearch().reissue(ctx)
		}
		r.Changed = err == nil
		return err
	})
	return r, err
}

// copyBesideSlot keeps the messages and deleted rows that are still in the slot. It waits until the
// slot has no older rows. A row that commits just before the copy can get two events with the same ID.
func (p *Plan) copyBesideSlot(ctx context.Context, rows Backfill) (copied int64, err error) {
	var target int64
	// The new epoch makes the capturing relay read the namespace again.
	err = p.DB.QueryRowContext(ctx, `update outbox_capture set epoch = epoch + 1 returning (pg_current_wal_insert_lsn() - '0/0')::bigint`).Scan(&target)
	if err != nil {
		return 0, p.DB.SuggestGrants(ctx, err, "UPDATE ON "+p.own("outbox_capture"))
	}
	// The first wait includes the relay's restart, during which more rows arrive.
	if err := p.awaitCheckpoint(ctx, target); err != nil {
		return 0, err
	}
	slot, err := p.DB.ReadSlot(ctx, p.Slot)
	if err == nil {
		err = p.awaitCheckpoint(ctx, slot.walEnd)
	}
	if err != nil {
		return 0, err
	}
	err = p.DB.unlimited(ctx, func(tx *sql.Tx) (err error) {
		if copied, err = p.CopyRows(ctx, tx, rows); err != nil {
			return err
		}
		_, err = tx.ExecContext(ctx, "update "+p.own("outbox_capture")+" set lost = '' where lost like $1", "%"+gapSuffix)
		return err
	})
	return copied, err
}

func (p *Plan) awaitCheckpoint(ctx context.Context, target int64) error {
	for deadline := time.Now().Add(catchUpTimeout); time.Now().Before(deadline); {
		if s, err := p.DB.State(ctx); err != nil || s != nil && s.LSN >= target {
			return err
		}
		if !ctxtime.Sleep(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
	return outrider.WithHint(fmt.Errorf("capture did not catch up within %v, so no rows were copied", catchUpTimeout),
		"repeat this command when the lag is a few seconds; to see it, run: outrider status")
}
