// Package operate changes rows on an operator's request: it retries, discards, restores and replays
// events and tasks. operation.go runs the transaction. failed.go has the actions on failed rows,
// and finished.go those on delivered and discarded rows.
package operate

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Operator runs operator commands on one table.
type Operator struct{ outbox *state.Outbox }

// New returns the Operator of a table.
func New(o *state.Outbox) *Operator { return &Operator{o} }

// Apply implements store.Applier. With mapping.ByDelete, Discard deletes the row, and Restore and
// Replay are unsupported.
func (p *Operator) Apply(ctx context.Context, params store.ApplyParams, record store.ApplyFunc) (changed []string, err error) {
	op := &operation{ApplyParams: params, o: p.outbox, record: record}
	if err = op.prepare(ctx); err == nil {
		changed, err = op.run(ctx)
	}
	if err != nil {
		err = fmt.Errorf("rowstore: change events: %w", p.outbox.DB.Explain(err))
	}
	return changed, err
}

// Retry implements store.Operator.
func (p *Operator) Retry(ctx context.Context, target store.Target) (int, error) {
	return p.applyToTarget(ctx, "retry", store.Redrive, target)
}

// Skip implements store.Operator.
func (p *Operator) Skip(ctx context.Context, target store.Target) (int, error) {
	return p.applyToTarget(ctx, "skip", store.Discard, target)
}

// applyToTarget returns the number of changed rows.
func (p *Operator) applyToTarget(ctx context.Context, command string, action store.Action, target store.Target) (int, error) {
	if err := target.Check(); err != nil {
		return 0, fmt.Errorf("rowstore: %s: %w", command, err)
	}
	op := &operation{o: p.outbox, ApplyParams: store.ApplyParams{Action: action, Destination: target.Destination, Rows: target.Rows, Named: target.ID != ""}}
	if err := op.findTarget(ctx, target); err != nil {
		return 0, fmt.Errorf("rowstore: find %s: %w", target.ID, p.outbox.DB.Explain(err))
	}
	changed, err := op.run(ctx)
	if err != nil {
		err = fmt.Errorf("rowstore: %s: %w", command, err)
	}
	return len(changed), err
}
