package rowstore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Applier = (*Store)(nil)

// Apply implements store.Applier. With Delivered set to delete, Discard deletes the row, and
// Restore and Replay are unsupported.
func (s *Store) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) (changed []string, err error) {
	op := &operation{st: s, ApplyParams: p, record: record}
	if err = op.prepare(ctx); err == nil {
		changed, err = op.run(ctx)
	}
	if err != nil {
		err = fmt.Errorf("rowstore: change events: %w", s.explain(err))
	}
	return changed, err
}

// operation is one call of Apply, Retry or Skip.
type operation struct {
	store.ApplyParams
	st     *Store
	record store.ApplyFunc

	named []place // the rows that the caller named
	where string  // selects the exceptions for Redrive and Discard; "": there are no rows
	args  []any

	erased          string     // condition for Restore and Replay
	rejectedInPlace rejections // rows that also rejected a retry in place
}

// unsupported reports what a mapping cannot express.
func (e *events) unsupported(cause, hint string) error {
	return outrider.WithHint(fmt.Errorf("table %s: %w: %s", e.Name, errors.ErrUnsupported, cause), hint)
}

// prepare checks the parameters of Apply and finds the rows.
func (op *operation) prepare(ctx context.Context) (err error) {
	e := op.st.events
	switch {
	case op.Destination == "":
		return errors.New("a destination is required")
	case op.Action == store.Redrive, op.Action == store.Discard:
	case op.Action != store.Restore && op.Action != store.Replay:
		return fmt.Errorf("unknown action %d", op.Action)
	case e.Delivered == byDelete:
		return e.unsupported("delivered and discarded rows are deleted, so they cannot be restored or replayed",
			"enqueue the event again; to keep future rows, use delivered: mark or note")
	default:
		if op.erased, err = op.st.erasedCondition(ctx); err != nil {
			return err
		}
	}
	return op.findRows(ctx)
}

func checkRowCount(n int) error {
	return store.Target{Rows: make([]string, n)}.Check()
}

// findRows selects op.Rows.
func (op *operation) findRows(ctx context.Context) error {
	values := op.st.events.parseIDs(op.Rows)
	if err := checkRowCount(len(op.Rows)); err != nil || len(values) == 0 {
		return err
	}
	ids, err := op.st.placesOf(ctx, values)
	op.selectRows(ids)
	return err
}

func (op *operation) selectRows(ids []place) {
	if len(ids) == 0 {
		return
	}
	state := `state = 'FAILED'`
	if op.Named {
		state = `state in ('FAILED', 'WAITING')`
	}
	in, args := op.st.rowIDs(ids)
	op.named, op.where, op.args = ids, state+` and `+in, args
}

// run performs the operation in one transaction and returns the IDs of the changed rows.
func (op *operation) run(ctx context.Context) ([]string, error) {
	e := op.st.events
	var changed []place
	rejected, err := op.st.writeRows(ctx, func(t *tx) (err error) {
		if changed, err = op.change(t); err != nil {
			return err
		}
		slices.Sort(changed)
		if err := e.announce(t, changed, op.Overrides); err != nil || op.record == nil {
			return err
		}
		return op.record(ctx, t.tx, e.rowTexts(changed))
	})
	if err != nil {
		return nil, err
	}
	for _, id := range changed { // retried in place
		delete(rejected.rows, id)
	}
	return e.rowTexts(changed), e.rejectedError(rejected)
}

func (op *operation) change(t *tx) ([]place, error) {
	if ok, err := op.st.events.serves(t, op.Destination); err != nil || !ok || op.where == "" {
		return nil, err
	}
	switch op.Action {
	case store.Redrive:
		return op.redrive(t)
	case store.Discard:
		return op.discard(t)
	case store.Restore:
		return op.restore(t)
	}
	return op.replay(t)
}

// serves reports whether the table is delivered to a destination. "" matches any.
func (e *events) serves(t *tx, destination string) (bool, error) {
	if destination == "" || e.hasWorkers() && destination == nobodyYet {
		return true, nil
	}
	var n int
	err := t.row([]any{&n}, `select count(*) from {sources} where source = ? and destination = ?`, e.source, destination)
	return n > 0, err
}

// announce stores the overrides of changed rows and wakes the relays.
func (e *events) announce(t *tx, changed []place, overrides map[string]store.Override) error {
	if len(changed) == 0 {
		return nil
	}
	if err := e.putOverrides(t, changed, overrides); err != nil {
		return err
	}
	_, err := t.exec(`update {sources} set changes = changes + 1 where source = ?`, e.source)
	return err
}

// lockFailed locks the rows that Redrive and Discard accept. Isolated and orphaned rows are
// returned separately, as stranded: they can have the claimed status.
func (op *operation) lockFailed(t *tx) (ids, stranded []place, err error) {
	e := op.st.events
	args := append([]any{e.source}, op.args...)
	ids, err = readPlaces(t, `select row_id from {exceptions} where source = ? and `+op.where+` order by row_id`+t.lock, args...)
	if err == nil {
		ids, err = e.failedBefore(t, ids, op.named, op.Named)
	}
	if err == nil {
		stranded, err = readPlaces(t, strandedRows+` and `+op.where, args...)
	}
	if err == nil && op.Named {
		var orphans []place
		orphans, err = op.st.orphansAmong(t, op.named, t.lock)
		stranded = append(stranded, orphans...)
	}
	return without(ids, stranded), stranded, err
}

func (op *operation) redrive(t *tx) ([]place, error) {
	e := op.st.events
	ids, stranded, err := op.lockFailed(t)
	if err != nil {
		return nil, err
	}
	if err := e.restore(t, stranded); err != nil {
		return nil, err
	}
	if err := e.revive(t, ids); err != nil {
		return nil, err
	}
	// A FAILED row gets a new attempt budget. A waiting row only becomes due.
	err = e.eachOf(t, t.rejected.others(ids), `
		update {exceptions} set attempts = case when state = 'FAILED' then 0 else attempts end, waited = case when state = 'FAILED' then 0 else waited end,
			starts = 0, together = 0, live = 1, holds = case when octet_length(event_key) > 0 then 1 else 0 end, due_at = `+t.now+`, state = 'WAITING'`)
	if err != nil {
		return nil, err
	}
	second := *t
	second.rejected, op.rejectedInPlace.searching = &op.rejectedInPlace, true
	inPlace, err := e.retryInPlace(&second, t.rejected.ids())
	return append(t.rejected.others(slices.Concat(ids, stranded)), inPlace...), err
}

func (op *operation) discard(t *tx) ([]place, error) {
	e := op.st.events
	ids, stranded, err := op.lockFailed(t)
	if err != nil {
		return nil, err
	}
	if err := e.finish(t, stranded, true, e.unfinished()); err != nil {
		return nil, err
	}
	if err := e.discard(t, ids); err != nil {
		return nil, err
	}
	ids = t.rejected.others(slices.Concat(ids, stranded))
	if err := e.addDiscardExceptions(t, ids); err != nil {
		return nil, err
	}
	return ids, e.eachOf(t, ids, `update {exceptions} set state = 'DISCARDED', live = 0, holds = 0, due_at = `+t.now)
}

// hasDiscardedStatus reports whether the table distinguishes discarded from published rows.
func (e *events) hasDiscardedStatus() bool {
	return e.Status != nil && e.Status.Discarded != e.Status.Published
}

// addDiscardExceptions ensures that discarded rows have an exception, unless the table records
// both the discard and its time. Tasks have none yet, nor do rows that another publisher failed.
func (e *events) addDiscardExceptions(t *tx, ids []place) error {
	if e.Delivered != byMark || e.hasDiscardedStatus() && e.PublishedAt != "" {
		return nil
	}
	rows, err := e.lockStates(t, ids)
	if err != nil {
		return err
	}
	var xs []*exception
	for _, r := range rows {
		if r.x == nil {
			xs = append(xs, r.newException())
		}
	}
	return e.putExceptions(t, xs)
}
