package state

import (
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// saveResult saves the result of a task whose success the database has refused.
func (x *DeliveryState) saveResult(m *mapping.Mapping, why *Rejection) {
	result := why.outcome.Message
	if !why.ofTask || why.Class != ClassCompletionRejected || result == "" || !storesResults(m) {
		return
	}
	x.refusedResult = Truncate(result, maxResultBytes+1) // EventRows.Success must still see that it is too long
}

func storesResults(m *mapping.Mapping) bool { return m.Result != "" && m.Delivered == mapping.ByMark }

// complete finishes isolated rows that have succeeded, with their saved results. If a result can be the
// reason for a rejection, as with a check constraint, its row is tried again without it.
func (s *Isolation) complete(t *Tx, keys []mapping.SortKey) error {
	states, err := s.states.Read(t, t.Rejected.Others(keys), ``)
	if err != nil {
		return err
	}
	var changes []RowChange
	for _, key := range keys {
		if x := states[key]; x != nil && x.refusedResult != "" && storesResults(s.m) {
			changes = append(changes, RowChange{key, s.rows.Success(x.refusedResult)})
		}
	}
	if err := s.rows.UpdateEach(t, changes, s.completable()); err != nil {
		return err
	}
	for _, c := range changes {
		if why := t.Rejected.Rows[c.Key]; why != nil && !why.uncertain {
			delete(t.Rejected.Rows, c.Key)
		}
	}
	return s.finisher.Finish(t, keys, store.Published, s.completable())
}
