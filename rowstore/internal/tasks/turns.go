package tasks

import (
	"errors"
	"slices"
	"sync"
	"time"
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

// prefetch sends the queries with which lock will probably list the types, and calls ofType for the first.
func (r *typeTurns) prefetch(t *claimTx, from string, allowed filter, n int, ofType func(filter, int)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.queue
	if len(known) == 0 && r.last != nil {
		known = []string{*r.last}
	}
	if len(r.queue) == 0 || time.Since(r.listedAt) > typeListAge {
		typeAfter(from, nil).prefetch(t, 1)
		for _, name := range known {
			typeAfter(from, &name).prefetch(t, 1)
		}
	}
	if len(known) > 0 && !slices.Contains(allowed.exceptTypes, known[0]) {
		ofType(allowed.only(known[0]), share(n, len(known)))
	}
}

func share(n, types int) int { return (n + types - 1) / types }

// lock searches one type after another, until it finds tasks. Each type gets a share of n. from is
// the part of a query from the table to the end of a condition, and selects the candidates.
func (r *typeTurns) lock(t *claimTx, from string, allowed filter, n int, search func(filter, int) (selection, error)) (selection, error) {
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
		if name := r.queue[0]; !slices.Contains(allowed.exceptTypes, name) {
			switch found, err := search(allowed.only(name), allowed.limit(name, share(n, len(r.queue)))); {
			case errors.Is(err, errContended):
				contended = err
			case err != nil:
				r.pass()
				return found, err
			case len(found.keys) > 0:
				return found, nil
			}
		}
		r.pass()
	}
	return selection{}, contended
}

// claimed ends the turn of the type that lock has found.
func (r *typeTurns) claimed(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) > 0 && r.queue[0] == name {
		r.pass()
		r.queue = append(r.queue, name)
	}
}

// pass removes the first type from the queue.
func (r *typeTurns) pass() {
	name := r.queue[0]
	r.queue, r.last = r.queue[1:], &name
}

// list reads one index entry per type. It begins after the last turn, and continues with the first name.
func (r *typeTurns) list(t *claimTx, from string) error {
	r.listedAt = time.Now()
	for after := r.last; len(r.queue) < maxListedTypes; {
		switch next, err := typeAfter(from, after).first(t, 1); {
		case err != nil, len(next) > 0 && slices.Contains(r.queue, next[0]):
			return err
		case len(next) > 0:
			r.queue, after = append(r.queue, next[0]), &next[0]
			if r.last != nil && next[0] == *r.last {
				return nil
			}
		case after == nil, r.last == nil:
			return nil
		default:
			after = nil
		}
	}
	return nil
}

// typeAfter selects the type that follows another, or the first if that is nil.
func typeAfter(from string, after *string) lookup[string] {
	var args []any
	if after != nil {
		from, args = from+` and task_type > ?`, []any{*after}
	}
	return lookup[string]{query: `select task_type from ` + from + ` order by task_type limit ?`, args: args, scan: scanValue[string]}
}
