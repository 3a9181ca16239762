package state

import (
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Finisher marks rows as delivered or discarded in the way that Spec.Delivered selects, and undoes that.
type Finisher struct {
	m         *mapping.Mapping
	rows      *EventRows
	states    *DeliveryStates
	flags     *Flags
	done      *DoneTable
	revisions *Revisions
}

// MarkDelivered records the delivery of rows that are claimed under a lease. It returns those whose
// message has changed since it was read, which must be sent again. Changes to other columns, even
// the version, are ignored.
func (f *Finisher) MarkDelivered(t *Tx, lease int64, rows []*Row) ([]ChangedRow, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	where, args := f.rows.ClaimedUnder(lease)
	changed, err := f.revisions.CompleteUnchanged(t, rows, where, args, func(rows []*Row, where string, args []any) error {
		switch f.m.Delivered {
		case mapping.ByNote:
			return f.done.add(t, rows)
		case mapping.ByDelete:
			return f.rows.Delete(t, KeysOf(rows), where, args...)
		}
		return f.rows.Update(t, KeysOf(rows), f.rows.Change().Finish(store.Published), where, args...)
	})
	if err != nil {
		return nil, err
	}
	if err := f.revisions.confirm(t, rows, changed); err != nil {
		return nil, err
	}
	return changed, f.revisions.Count(t, changed)
}

// Finish makes those of some rows Published or Discarded that satisfy a condition, without
// comparing their content.
func (f *Finisher) Finish(t *Tx, keys []mapping.SortKey, state store.State, where string) error {
	switch f.m.Delivered {
	case mapping.ByMark:
		return f.rows.Update(t, keys, f.rows.Change().Finish(state), where)
	case mapping.ByDelete:
		return f.rows.Delete(t, keys, where)
	}
	current, err := f.m.Records.Reread(t, keys)
	if err != nil {
		return err
	}
	var rows []*Row
	for i, r := range current {
		if r.Key == keys[i] {
			rows = append(rows, &Row{Row: r})
		}
	}
	return f.done.add(t, rows)
}

// Reopen applies a change to locked rows and removes every record that they are finished. It
// returns the rows that the database accepted.
func (f *Finisher) Reopen(t *Tx, keys []mapping.SortKey, c *Change) ([]mapping.SortKey, error) {
	byNote := f.m.Delivered == mapping.ByNote
	if !byNote {
		c.Clear(f.m.PublishedAt, f.m.Result)
	}
	if f.rows.HasLongResults() {
		c.Set(LongResultColumn, `null`)
	}
	if !c.Empty() {
		if err := f.rows.Update(t, keys, c, `1 = 1`); err != nil {
			return nil, err
		}
	}
	if keys = t.Rejected.Others(keys); byNote && len(keys) > 0 {
		where, args := f.done.Where(keys)
		if _, err := t.Exec(`delete from {done} where `+where, args...); err != nil {
			return nil, err
		}
	}
	return keys, f.states.Delete(t, keys)
}

// DeleteState removes the delivery state rows, flags and overrides of deleted rows, which a new
// row with the same ID would otherwise inherit.
func (f *Finisher) DeleteState(t *Tx, keys []mapping.SortKey) error {
	states, err := f.states.Read(t, keys, ``)
	if err != nil {
		return err
	}
	if err := f.states.Delete(t, slices.Sorted(maps.Keys(states))); err != nil {
		return err
	}
	return f.flags.Delete(t, keys)
}
