package state

import (
	"context"
	"database/sql"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// dueTolerance is how far, in microseconds, a stored time can be from the one that was written,
// because some columns round to whole seconds.
const dueTolerance = 1_500_000

// Reconcile brings the delivery state in line with changes that others have made to event rows. It
// deletes the state of rows that were deleted, finished or given another status, so that no key
// waits for them, and it copies a changed next_attempt.
func (s *DeliveryStates) Reconcile(ctx context.Context, db *DB) error {
	for after := mapping.SortKey(""); ; {
		keys, err := s.batchAfter(db.With(ctx), after)
		if err != nil || len(keys) == 0 {
			return err
		}
		if err := db.Write(ctx, func(t *Tx) error { return s.reconcile(t, keys) }); err != nil || len(keys) < MaintenanceBatch {
			return err
		}
		after = keys[len(keys)-1]
	}
}

func (s *DeliveryStates) reconcile(t *Tx, keys []mapping.SortKey) error {
	states := map[mapping.SortKey]*DeliveryState{}
	in, args := s.In(keys)
	err := t.Rows(func(r *sql.Rows) error {
		var key []byte
		x := &DeliveryState{}
		err := r.Scan(&key, &x.State, &x.Due, &x.Class, &x.EventKey)
		states[mapping.SortKey(key)] = x
		return err
	}, `select row_id, state, due_at, class, event_key from {exceptions} where source = ? and `+in+t.SkipLocked(), append([]any{s.source}, args...)...)
	if err != nil || len(states) == 0 {
		return err
	}
	obsolete, rescheduled, err := s.compare(t, states)
	if err != nil {
		return err
	}
	for key, due := range rescheduled {
		if err := s.Update(t, []mapping.SortKey{key}, `due_at = ?`, due); err != nil {
			return err
		}
	}
	return s.Delete(t, obsolete)
}

// compare returns the states that their event rows contradict, and the new times of rescheduled rows.
func (s *DeliveryStates) compare(t *Tx, states map[mapping.SortKey]*DeliveryState) (obsolete []mapping.SortKey, rescheduled map[mapping.SortKey]int64, err error) {
	m, keys := s.m, slices.Sorted(maps.Keys(states))
	current, rescheduled := map[mapping.SortKey]bool{}, map[mapping.SortKey]int64{}
	var status string
	var due sql.NullInt64
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&status, &due)
	in, args := m.Keys.In(keys)
	err = t.Rows(func(r *sql.Rows) error {
		if err := r.Scan(dest...); err != nil {
			return err
		}
		key := scanner.Key()
		x := states[key]
		if x == nil { // an order column has changed
			x = &DeliveryState{}
		}
		current[key] = s.agrees(x, status)
		if shift := due.Int64 - x.Due; m.NextAttempt != "" && x.State == Waiting && max(shift, -shift) > dueTolerance {
			rescheduled[key] = due.Int64 // NULL means at once
		}
		return nil
	}, `select `+m.Keys.Columns()+`, `+m.Where.State+`, `+m.Times.Micros(m.NextAttempt)+` from `+m.ByID+` where `+in, args...)
	if err == nil && m.Fingerprint.Tracked {
		var rows []*mapping.Row
		rows, err = ReadPending(t, m, keys)
		for _, r := range rows { // a row with another ordering key has reused the ID, or its message was replaced
			if x := states[r.Key]; (x.State == Failed || x.State == Waiting) && !x.Isolated() && x.EventKey != "" && x.EventKey != r.Record.Key {
				current[r.Key] = false
			}
		}
	}
	return slices.DeleteFunc(keys, func(key mapping.SortKey) bool { return current[key] }), rescheduled, err
}

// agrees reports whether a delivery state is possible for a row with a value of mapping.Conditions.State.
func (s *DeliveryStates) agrees(x *DeliveryState, status string) bool {
	open := status == mapping.Pending || status == mapping.Publishing
	switch {
	case x.Isolated() && (open || status == mapping.Held):
		return true
	case x.State == Discarded && !s.m.HasDiscardedStatus(): // only the delivery state records the discard
		return status == mapping.Published
	case status == mapping.Published:
		return false
	case x.State == Failed && s.m.HasFailedStatus():
		return status == mapping.Failed
	case x.State == Failed, x.State == Waiting:
		return open
	}
	return true
}
