package tasks

import (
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

// typeTurns chooses the types for a claim of outbox_tasks that names none. The indexes begin with
// the type, so one query for all types would sort the backlog.
type typeTurns struct {
	mu       sync.Mutex
	queue    []string // types that had tasks, in the order of their turns
	last     *string  // the type whose turn it was
	listedAt time.Time
	alone    int // after an error, the number of searches that still have only one type
}

// prefetch sends the queries with which lock will probably list the types, and calls ofType for those that it will search.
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
	names, turns := r.contenders(known, allowed, n)
	turns.guess(n)
	for i, c := range turns {
		if c.share > 0 {
			ofType(allowed.only(names[i]), c.share)
		}
	}
}

// contenders returns those of some types that the next search has.
func (r *typeTurns) contenders(known []string, allowed filter, n int) (names []string, turns contenders) {
	names = slices.DeleteFunc(slices.Clone(known), func(name string) bool { return slices.Contains(allowed.exceptTypes, name) })
	if r.alone > 0 {
		names = names[:min(1, len(names))]
	}
	for _, name := range names {
		turns = append(turns, &contender{size: allowed.limit(name, n), room: n, busy: true})
	}
	return names, turns
}

// lock searches the listed types, and lists them again if none has a task. from is the part of a query from
// the table to the end of a condition, and selects the candidates.
func (r *typeTurns) lock(t *claimTx, from string, allowed filter, n int, search func(filter, int) (selection, error)) (selection, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.listedAt) > typeListAge {
		r.queue = nil
	}
	for listed := false; len(r.queue) > 0 || !listed; {
		if len(r.queue) == 0 {
			if err := r.list(t, from); err != nil {
				return selection{}, err
			}
			listed = true
			continue
		}
		if found, err := r.lockListed(t, allowed, n, search); err != nil || len(found.keys) > 0 {
			return found, err
		}
	}
	return selection{}, nil
}

// lockListed returns the tasks in the order of their turns. It removes the types that have none from the queue.
func (r *typeTurns) lockListed(t *claimTx, allowed filter, n int, search func(filter, int) (selection, error)) (all selection, _ error) {
	names, turns := r.contenders(r.queue, allowed, n)
	found := make([][]*claim, len(names))
	for i, c := range turns {
		c.search = func(n int) (int, error) {
			s, err := search(allowed.only(names[i]), n)
			found[i] = s.claims
			return len(s.claims), err
		}
	}
	order, err := turns.lock(t, n)
	if err != nil && len(names) == 1 { // the next search begins with another type
		r.queue = slices.DeleteFunc(r.queue, func(name string) bool { return name == names[0] })
		r.last = &names[0]
	}
	if err != nil {
		return selection{}, err
	}
	for _, i := range order {
		all.claims = append(all.claims, found[i][0])
		found[i] = found[i][1:]
	}
	all.keys = keysOf(all.claims)
	r.alone = max(0, r.alone-1)
	r.queue = slices.DeleteFunc(r.queue, func(name string) bool {
		i := slices.Index(names, name)
		ended := i >= 0 && turns[i].asked > 0 && turns[i].found == 0 || slices.Contains(allowed.exceptTypes, name)
		if ended && len(order) == 0 {
			r.last = &name
		}
		return ended
	})
	return all, nil
}

// claimed moves some types to the end of the queue, in the order of their last turns.
func (r *typeTurns) claimed(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(slices.DeleteFunc(r.queue, func(name string) bool { return slices.Contains(names, name) }), names...)
	r.last = &names[len(names)-1]
}

// failed follows the error of a claim. It can concern only one type, so each of the listed ones is then searched alone.
func (r *typeTurns) failed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.alone = maxListedTypes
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
