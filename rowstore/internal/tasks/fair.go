package tasks

import (
	"math"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// expiredInterval is how long ready tasks can delay the recovery of an expired claim, which occupies a slot of its group.
	expiredInterval = time.Second
	// groupPage is the number of index entries that one query for group names reads.
	groupPage = 20
)

// fairFinder takes the place of finder in a table that has groups and priorities. Within a type, a
// higher priority goes first, and the groups of one priority take turns.
type fairFinder struct {
	index  readyIndex
	finder *finder
	slots  groupSlots
	types  *typeTurns

	lastGroup sharedMap[lane, string]      // the group whose turn it was
	grouped   sharedMap[string, bool]      // whether the last search of a type met a group
	recovered sharedMap[string, time.Time] // when a type last had no expired claim
}

// sharedMap is a map for concurrent searches. A missing key has the zero value.
type sharedMap[K comparable, V any] struct{ m sync.Map }

func (s *sharedMap[K, V]) get(key K) V {
	stored, _ := s.m.Load(key)
	value, _ := stored.(V)
	return value
}

func (s *sharedMap[K, V]) set(key K, value V) { s.m.Store(key, value) }

// lane is the tasks of one type and priority.
type lane struct {
	taskType string
	priority int
}

func newFairFinder(o *state.Outbox, finder *finder, types *typeTurns) *fairFinder {
	return &fairFinder{index: newReadyIndex(o), finder: finder, slots: groupSlots{o}, types: types}
}

// next is like finder.next.
func (f *fairFinder) next(t *state.Tx, allowed filter, n int) (s selection, err error) {
	if s.again, err = f.index.promote(t, allowed.isolated); err != nil {
		return s, err
	}
	if f.recovered.get(allowed.onlyType).IsZero() {
		f.recovered.set(allowed.onlyType, time.Now())
	}
	expiredFirst := time.Since(f.recovered.get(allowed.onlyType)) >= expiredInterval
	if expiredFirst {
		if s.keys, err = f.lockExpired(t, allowed); err != nil || len(s.keys) > 0 {
			s.expired = true
			return s, err
		}
	}
	if s.keys, err = f.lockReady(t, allowed, n); err != nil || len(s.keys) > 0 || expiredFirst {
		return s, err
	}
	s.keys, err = f.lockExpired(t, allowed)
	s.expired = len(s.keys) > 0
	return s, err
}

func (f *fairFinder) lockExpired(t *state.Tx, allowed filter) ([]mapping.SortKey, error) {
	where, args := allowed.where(f.finder.m)
	expired, err := f.finder.lockExpired(t, where, args)
	if err == nil && len(expired.keys) == 0 {
		f.recovered.set(allowed.onlyType, time.Now())
	}
	return expired.keys, err
}

// lockReady locks up to n tasks of one type. If the filter allows several, they take turns.
func (f *fairFinder) lockReady(t *state.Tx, allowed filter, n int) ([]mapping.SortKey, error) {
	search := func(allowed filter, n int) (s selection, err error) {
		s.keys, err = f.lockOfType(f.index.of(t, allowed.onlyType, allowed.isolated), allowed, n)
		return s, err
	}
	if allowed.onlyType != "" {
		s, err := search(allowed, n)
		return s.keys, err
	}
	s, err := f.types.lock(t, f.index.ready, allowed, n, search)
	return s.keys, err
}

// lockOfType needs one query unless the first tasks have groups.
func (f *fairFinder) lockOfType(r readyTasks, allowed filter, n int) (keys []mapping.SortKey, err error) {
	if !f.grouped.get(r.taskType) {
		if keys, grouped, err := r.lockFirst(n); err != nil || !grouped {
			return keys, err
		}
	}
	free, err := f.slots.read(r.t, r.taskType, allowed)
	f.grouped.set(r.taskType, err != nil)
	for limit := math.MaxInt16; err == nil && len(keys) == 0 && limit >= math.MinInt16; limit-- {
		var ok bool
		if limit, ok, err = r.highestPriority(limit); !ok {
			break
		}
		keys, err = f.lockInTurn(r, limit, free, n, allowed.keepsTurn)
	}
	return keys, err
}

// lockInTurn visits each group of a priority at most once, from the one after the last turn, until it has n tasks.
func (f *fairFinder) lockInTurn(r readyTasks, priority int, free freeSlots, n int, keepsTurn bool) (keys []mapping.SortKey, _ error) {
	turn := lane{r.taskType, priority}
	for after, seen := f.lastGroup.get(turn), map[string]bool{}; ; {
		groups, err := r.groupsAfter(priority, after, groupPage)
		if err != nil || len(groups) == 0 && after == "" {
			return keys, err
		}
		after = ""
		for _, group := range groups {
			if seen[group] {
				return keys, nil
			}
			if seen[group], after = true, group; group != "" {
				f.grouped.set(r.taskType, true)
			}
			size := min(free.of(group), n-len(keys))
			if size <= 0 {
				continue
			}
			if !keepsTurn {
				f.lastGroup.set(turn, group)
			}
			locked, err := r.lockInGroup(priority, group, size)
			free.take(group, len(locked))
			if keys = append(keys, locked...); err != nil || len(keys) == n {
				return keys, err
			}
		}
	}
}
