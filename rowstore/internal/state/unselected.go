package state

import (
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Unselected returns those of some rows that are unfinished, but are not sent because they have
// expired or do not meet the mapping's condition.
func Unselected(t *Tx, m *mapping.Mapping, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	if m.Where.Selected() == `` {
		return nil, nil
	}
	return m.Keys.Filter(t, keys, m.Where.Unfinished+` and `+mapping.Unless(m.Where.Selected()), ``)
}

// UnselectedError returns the error for rows that were not requeued because they would be
// Unselected, or nil if there are none. It matches store.ErrRowRejected.
func UnselectedError(m *mapping.Mapping, keys []mapping.SortKey) error {
	cause, hint := "the row has expired or does not meet the condition in where", "change the row so that it matches and has a later deadline"
	switch {
	case len(keys) == 0:
		return nil
	case m.ExpiresAt == "":
		cause, hint = "the row does not meet the condition in where", "change the row so that it meets the condition"
	case m.Spec.Where == "":
		cause, hint = "the row has expired", "set column "+m.ExpiresAt+" to a later time"
	}
	return outrider.WithHint(notRequeuedError(fmt.Sprintf("table %s, %s: not requeued, because %s and would not be sent", m.Name, m.Keys.Describe(keys), cause)),
		hint+" and repeat the command, or enqueue the event again")
}

type notRequeuedError string

func (e notRequeuedError) Error() string { return string(e) }

func (notRequeuedError) Is(target error) bool { return target == store.ErrRowRejected }
