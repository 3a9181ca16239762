package state

import (
	"database/sql"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// savedBatch is the number of saved outcomes that one recheck writes.
const savedBatch = 100

// SavedOutcome is the outcome of an isolated row. It is not a success.
type SavedOutcome struct {
	State   *DeliveryState
	Outcome store.Outcome
}

// OutcomeWriter writes outcomes to their locked rows, and ends the isolation of those that the database accepts.
type OutcomeWriter func(*Tx, []SavedOutcome) error

// saveOutcome saves the outcome of a task, or of an event whose row may not be at fault.
func (x *DeliveryState) saveOutcome(why *Rejection) {
	if why.Class != ClassUpdateRejected || !why.ofTask && !why.uncertain {
		return
	}
	if why.ofTask { // a deferral returns its attempt
		x.Attempts = why.outcome.Attempts
	}
	o := why.outcome
	x.refused = &refusedOutcome{state: o.State, delay: storekit.CeilMicros(o.Due), class: o.Class, message: o.Message}
}

// savedOutcome returns the outcome with the delay that remains at a time of the database.
func (x *DeliveryState) savedOutcome(now int64) store.Outcome {
	o := store.Outcome{State: x.refused.state, Attempts: x.Attempts, Free: !x.BlocksKey, Class: x.refused.class, Message: x.refused.message}
	if o.State == store.Waiting {
		o.Due = time.Duration(max(0, x.LastFailure+x.refused.delay-now)) * time.Microsecond
	}
	return o
}

// writeSaved writes the saved outcomes that were checked least recently.
func (s *Isolation) writeSaved(t *Tx, write OutcomeWriter) error {
	keys, err := ReadKeys(t, IsolatedRows+` and `+hasRefusedOutcome+` order by due_at, row_id limit ?`+t.SkipLocked(), s.m.Source, savedBatch)
	if err != nil || len(keys) == 0 {
		return err
	}
	if err := s.states.Update(t, keys, `due_at = `+t.Now()); err != nil {
		return err
	}
	saved, err := s.lockSaved(t, keys)
	if err != nil || len(saved) == 0 {
		return err
	}
	return write(t, saved)
}

// lockSaved returns the outcomes of those rows that it can lock, and that still have the claim under which they were isolated.
func (s *Isolation) lockSaved(t *Tx, keys []mapping.SortKey) (saved []SavedOutcome, err error) {
	states, err := s.states.Read(t, keys, ``)
	if err != nil {
		return nil, err
	}
	m, where := s.m, s.m.Where.Open
	if m.MarksClaims() {
		where = m.Where.Claimed
	}
	var claimedAt sql.NullInt64
	var now int64
	scanner := m.Keys.Scanner()
	dest := scanner.Dest(&claimedAt, &now)
	in, args := m.Keys.In(keys)
	err = t.Rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		if x := states[scanner.Key()]; x != nil && x.refused != nil && claimedAt.Int64 <= x.LastFailure+dueTolerance {
			saved = append(saved, SavedOutcome{x, x.savedOutcome(now)})
		}
		return err
	}, `select `+m.Keys.Columns()+`, `+m.Times.Micros(m.ClaimedAt)+`, `+t.Now()+` from `+m.ByID+` where `+t.Narrow(in, where)+t.SkipLocked(), args...)
	return saved, err
}

// WriteEventOutcomes is the OutcomeWriter of a relay. It writes what the commit would have written.
func (s *Isolation) WriteEventOutcomes(t *Tx, saved []SavedOutcome) error {
	changes, states := make([]RowChange, len(saved)), make([]*DeliveryState, len(saved))
	for i, one := range saved {
		x, o := one.State, &one.Outcome
		change := s.rows.undeliveredChange(Undelivered{Row: &mapping.Row{}, Outcome: o})
		switch o.State {
		case store.Waiting:
			x.State, x.Due = Waiting, x.LastFailure+x.refused.delay
		case store.Failed:
			x.Due = 0
		default:
			change = s.rows.Change().Release()
			x.State, x.Due, x.Redeliver = Pending, 0, true
		}
		x.Class, x.Message, x.refused = o.Class, o.Message, nil
		x.SetBlocking(s.m.Spec, o.Free)
		changes[i], states[i] = RowChange{x.Key, change}, x
	}
	if err := s.rows.UpdateEach(t, changes, `1 = 1`); err != nil {
		return err
	}
	if err := s.states.Put(t, slices.DeleteFunc(states, func(x *DeliveryState) bool { return t.Rejected.Has(x.Key) })); err != nil {
		return err
	}
	return s.sources.wakeRelays(t) // polling does not show a new retry
}
