// Package operate changes rows on an operator's request: it retries, discards, restores and replays
// events and tasks. operator.go runs the transaction. failed.go has the actions on failed rows,
// finished.go those on delivered and discarded rows, scheduled.go those on scheduled events, and
// cancel.go those on running tasks.
package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/erasure"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Operator runs operator commands on one table.
type Operator struct{ outbox *state.Outbox }

// New returns the Operator of a table.
func New(o *state.Outbox) *Operator { return &Operator{o} }

// Apply implements store.SQLStore. With mapping.ByDelete, Discard deletes the row, and Restore and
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

// CheckAction implements store.RowStore.
func (p *Operator) CheckAction(_ context.Context, action store.Action, scheduled bool) error {
	op := &operation{ApplyParams: store.ApplyParams{Action: action}, o: p.outbox}
	if o := p.outbox; scheduled && action == store.Redrive && !o.HasWorkers() && o.AvailableAt != "" {
		return op.checkTimeIsWritable()
	}
	return op.checkAction()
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
	op := &operation{o: p.outbox, keepAttempts: target.KeepAttempts, ApplyParams: store.ApplyParams{
		Action: action, Destination: target.Destination, Rows: target.Rows, AsPublished: target.AsPublished,
		Named: target.ID != "", Superseded: target.ID != "", Scheduled: target.Scheduled && target.ID != "",
	}}
	if err := op.findTarget(ctx, target); err != nil {
		return 0, fmt.Errorf("rowstore: find %s: %w", target.ID, p.outbox.DB.Explain(err))
	}
	changed, err := op.run(ctx)
	if err != nil {
		err = fmt.Errorf("rowstore: %s: %w", command, err)
	}
	return len(changed), err
}

// operation is one call of Apply, Retry or Skip.
type operation struct {
	store.ApplyParams
	o            *state.Outbox
	record       store.ApplyFunc
	keepAttempts bool // see store.Target

	keys  []mapping.SortKey // the rows that the caller named
	where string            // selects the delivery state rows for Redrive and Discard; "" if no row was found
	args  []any

	erased          string            // selects the rows that Restore and Replay skip
	rejectedInPlace state.Rejections  // rows that also rejected a retry in place
	unselected      []mapping.SortKey // rows that are left unchanged because they would not be sent
}

// prepare checks the parameters of Apply and finds the rows.
func (op *operation) prepare(ctx context.Context) (err error) {
	if op.Destination == "" {
		return errors.New("a destination is required")
	}
	if err := op.checkAction(); err != nil {
		return err
	}
	if op.Action == store.Restore || op.Action == store.Replay {
		if op.erased, err = erasure.Erased(op.o.DB.With(ctx), op.o.Mapping); err != nil {
			return err
		}
	}
	return op.findRows(ctx)
}

// checkAction returns errors.ErrUnsupported if the table cannot express the action for any row.
func (op *operation) checkAction() error {
	switch {
	case op.Action == store.Redrive, op.Action == store.Discard:
	case op.Action == store.RequestCancel:
		return op.o.RequireNativeTasks("the cancellation of a running task")
	case op.Action != store.Restore && op.Action != store.Replay:
		return fmt.Errorf("unknown action %d", op.Action)
	case op.o.Delivered == mapping.ByDelete:
		return op.o.Unsupported("delivered and discarded rows are deleted, so they cannot be restored or replayed",
			"enqueue the event again; to keep future rows, use delivered: mark or note")
	}
	return nil
}

// findTarget selects the rows of a target.
func (op *operation) findTarget(ctx context.Context, target store.Target) error {
	switch {
	case target.Key != "": // the first row that blocks the key, if it has failed
		op.where = `state = 'FAILED' and row_id = (select * from (select row_id from {exceptions}
			where source = ? and live = 1 and holds = 1 and event_key = ? order by row_id limit 1) head)`
		op.args = []any{op.o.Source, []byte(target.Key)}
		return nil
	case target.Rows != nil:
		return op.findRows(ctx)
	}
	return op.findID(ctx, target.ID)
}

// findRows selects op.Rows.
func (op *operation) findRows(ctx context.Context) error {
	if err := (store.Target{Rows: make([]string, len(op.Rows))}).Check(); err != nil {
		return err
	}
	keys, err := op.o.Keys.Lookup(op.o.DB.With(ctx), op.o.Keys.ParseIDs(op.Rows))
	op.selectRows(keys)
	return err
}

// findID selects the rows that have a row ID or event ID.
func (op *operation) findID(ctx context.Context, id string) error {
	o := op.o
	var number int64
	if err := o.DB.Row(ctx, []any{&number}, `select coalesce((select number from {sources} where source = ?), 0)`, o.Source); err != nil {
		return err
	}
	where, args, err := o.Named(o.DB.With(ctx), number, id)
	if where == "" {
		return err
	}
	keys, err := o.Keys.Select(o.DB.With(ctx), o.Quoted+` where `+where+` limit 1000`, args...)
	op.selectRows(slices.Compact(keys))
	if named, isUUID := rowid.ParseUUID(id); isUUID && o.NativeTasks {
		op.Holds = func(_, taskID string) bool { return strings.EqualFold(taskID, rowid.FormatUUID(named[:])) }
	}
	return err
}

func (op *operation) selectRows(keys []mapping.SortKey) {
	if len(keys) == 0 {
		op.keys, op.where = nil, ""
		return
	}
	accepted := `state = 'FAILED'`
	if op.Named {
		accepted = `state in ('FAILED', 'WAITING')`
	}
	in, args := op.o.States.In(keys)
	op.keys, op.where, op.args = keys, accepted+` and `+in, args
}

// run performs the operation in one transaction and returns the IDs of the changed rows.
func (op *operation) run(ctx context.Context) ([]string, error) {
	o := op.o
	if err := o.CheckTimes(false); err != nil { // the actions compare and write these times
		return nil, err
	}
	if err := o.CheckDiscard(op.AsPublished); err != nil && op.Action == store.Discard {
		return nil, err
	}
	held, err := op.heldTypes(ctx)
	if err != nil {
		return nil, err
	}
	var changed []mapping.SortKey
	rejected, err := o.DB.WriteRows(ctx, func(t *state.Tx) (err error) {
		if err := op.readWaiting(t, &held); err != nil {
			return err
		}
		if changed, err = op.change(t); err != nil {
			return err
		}
		if err := op.refuseUnselected(t, changed); err != nil {
			return err
		}
		if err := op.endHolds(t, held, changed); err != nil {
			return err
		}
		if op.clearsCancelRequests() {
			if err := clearCancelRequests(t, o, changed); err != nil {
				return err
			}
		}
		slices.Sort(changed)
		if err := o.Announce(t, changed, op.Overrides); err != nil || op.record == nil {
			return err
		}
		return op.record(ctx, t.Conn, o.Keys.RowIDs(changed))
	})
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Concat(changed, op.unselected) { // a retry in place was accepted
		delete(rejected.Rows, key)
	}
	return o.Keys.RowIDs(changed), errors.Join(rejected.Err(o.Mapping), state.UnselectedError(o.Mapping, op.unselected))
}

// refuseUnselected restarts the transaction without the requeued rows that would not be sent. Only the
// updated row shows that, because the mapping's condition can read the columns that a redrive resets.
func (op *operation) refuseUnselected(t *state.Tx, changed []mapping.SortKey) error {
	if op.Action != store.Redrive && op.Action != store.Replay {
		return nil
	}
	keys, err := state.Unselected(t, op.o.Mapping, changed)
	if err != nil || len(keys) == 0 {
		return err
	}
	op.unselected = append(op.unselected, keys...)
	return state.ErrRestart
}

func (op *operation) change(t *state.Tx) ([]mapping.SortKey, error) {
	if ok, err := op.destinationMatches(t); err != nil || !ok || op.where == "" {
		return nil, err
	}
	if err := op.omitReplaced(t); err != nil || op.where == "" {
		return nil, err
	}
	switch op.Action {
	case store.Redrive:
		retried, err := op.redrive(t)
		if err != nil {
			return nil, err
		}
		return op.makeDue(t, retried)
	case store.Discard:
		return op.discard(t)
	case store.Restore:
		return op.restore(t)
	case store.RequestCancel:
		return op.requestCancel(t)
	}
	return op.replay(t)
}

// omitReplaced locks the rows, and deselects those that now hold another event or task. Without
// a column for it, the event ID follows from the row.
func (op *operation) omitReplaced(t *state.Tx) error {
	if op.Holds == nil || op.o.EventID == "" {
		return nil
	}
	rows, err := op.o.States.Lock(t, op.keys)
	if err != nil {
		return err
	}
	var replaced []mapping.SortKey
	for _, r := range rows {
		if r.StoredID != "" && !op.Holds(r.Record.Row, r.Record.ID) {
			replaced = append(replaced, r.Key)
		}
	}
	op.selectRows(mapping.Without(op.keys, replaced))
	return nil
}

// destinationMatches reports whether the table is delivered to op.Destination. "" matches any.
func (op *operation) destinationMatches(t *state.Tx) (bool, error) {
	if op.Destination == "" || op.o.HasWorkers() && op.Destination == state.DefaultTaskDestination {
		return true, nil
	}
	var registered string
	err := t.Row([]any{&registered}, `select coalesce(max(destination), '') from {sources} where source = ?`, op.o.Source)
	return op.Destination == cmp.Or(registered, op.o.Sources.Expected.Name), err
}
