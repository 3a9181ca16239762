package tasks

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// maxListedTypes limits one listing of types. The next one continues after it.
	maxListedTypes = 100
	// typeListAge is how soon a new type gets its turn while others have a backlog.
	typeListAge = 250 * time.Millisecond
)

// typeTurns chooses the type for a claim of outbox_tasks that names none. The indexes begin with
// the type, so one query for all types would sort the backlog.
type typeTurns struct {
	mu       sync.Mutex
	queue    []string // types that had tasks, in the order of their turns
	last     *string  // the type whose turn it was
	listedAt time.Time
}

// lock searches one type after another, until it finds tasks. Each type gets a share of n. from is
// the part of a query from the table to the end of a condition, and selects the candidates.
func (r *typeTurns) lock(t *state.Tx, from string, allowed filter, n int, search func(filter, int) (selection, error)) (selection, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.listedAt) > typeListAge {
		r.queue = nil
	}
	var contended error
	for listed := false; len(r.queue) > 0 || !listed; {
		if len(r.queue) == 0 {
			if err := r.list(t, from); err != nil {
				return selection{}, err
			}
			listed = true
			continue
		}
		name, share := r.queue[0], (n+len(r.queue)-1)/len(r.queue)
		if r.queue, r.last = r.queue[1:], &name; slices.Contains(allowed.exceptTypes, name) {
			continue
		}
		switch found, err := search(allowed.only(name), allowed.limit(name, share)); {
		case errors.Is(err, errContended):
			contended = err
		case err != nil, len(found.keys) > 0:
			r.queue = append(r.queue, name)
			return found, err
		}
	}
	return selection{}, contended
}

// list reads one index entry per type. It begins after the last turn, and continues with the first name.
func (r *typeTurns) list(t *state.Tx, from string) error {
	r.listedAt = time.Now()
	for after := r.last; len(r.queue) < maxListedTypes; {
		var name string
		where, args := ``, []any{}
		if after != nil {
			where, args = ` and task_type > ?`, []any{*after}
		}
		switch ok, err := found(t.Row([]any{&name}, `select task_type from `+from+where+` order by task_type limit 1`, args...)); {
		case err != nil, ok && slices.Contains(r.queue, name):
			return err
		case ok:
			r.queue, after = append(r.queue, name), &name
		case after == nil:
			r.last = nil // an idle worker then needs one query
			return nil
		case r.last == nil:
			return nil
		default:
			after = nil
		}
	}
	return nil
}
