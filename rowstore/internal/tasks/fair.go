package tasks

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// expiredInterval is how long ready tasks can delay the recovery of an expired claim, which occupies a slot of its group.
	expiredInterval = time.Second
	// interruptedWait is how long ready tasks go before an interrupted one, whose handler is probably still running.
	// Without a limit, a backlog would stop its group.
	interruptedWait = 10 * time.Second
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
	drained   sharedMap[string, bool]      // whether it found no task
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

// prefetch sends the queries that next needs after the promotion, unless tasks have groups.
func (f *fairFinder) prefetch(t *claimTx, allowed filter, n int) {
	if f.recoversFirst(allowed) { // these queries read all running tasks
		f.urgent(allowed).prefetch(t, 1)
	}
	if f.drained.get(allowed.onlyType) {
		f.finder.expired(allowed).prefetch(t, 1)
	}
	ofType := func(allowed filter, n int) {
		if !f.grouped.get(allowed.onlyType) {
			f.index.of(t, allowed.onlyType, allowed.isolated).head().prefetch(t, allowed.limit(allowed.onlyType, n))
		}
	}
	if allowed.onlyType != "" {
		ofType(allowed, n)
	} else {
		f.types.prefetch(t, f.index.ready, allowed, n, ofType)
	}
}

// next is like finder.next.
func (f *fairFinder) next(t *claimTx, allowed filter, n int) (s selection, err error) {
	again, err := f.index.promote(t, allowed.isolated)
	if err != nil {
		return s, err
	}
	if t.Pipelined() && len(t.prefetched) == 0 {
		f.prefetch(t, allowed, n)
	}
	recoversFirst := f.recoversFirst(allowed)
	if recoversFirst {
		s, err = f.lockExpired(t, allowed, f.urgent(allowed))
	}
	if err == nil && len(s.keys) == 0 {
		s, err = f.lockReady(t, allowed, n)
	}
	if err == nil && len(s.keys) == 0 && (!recoversFirst || allowed.groupLimit > 0) {
		s, err = f.lockExpired(t, allowed, f.finder.expired(allowed))
	}
	s.again = again
	f.drained.set(allowed.onlyType, len(s.keys) == 0)
	return s, err
}

// recoversFirst reports whether expired claims have waited long enough for ready tasks.
func (f *fairFinder) recoversFirst(allowed filter) bool {
	if f.recovered.get(allowed.onlyType).IsZero() {
		f.recovered.set(allowed.onlyType, time.Now())
	}
	return time.Since(f.recovered.get(allowed.onlyType)) >= expiredInterval
}

// urgent selects the expired claims that go before ready tasks. Only a type with a group limit has interrupted ones.
func (f *fairFinder) urgent(allowed filter) lookup[lockedRow] {
	m, r := f.finder.m, f.finder.expiredRange(allowed)
	if allowed.groupLimit > 0 {
		r.where += ` and (claimed_by not like ? or ` + m.Times.Compare(m.ClaimedAt, `<=`, f.finder.ago(m.StuckAfter+interruptedWait)) + `)`
		r.args = append(r.args, interruptedOwner+"%")
	}
	return f.finder.locking(r)
}

// lockExpired locks the first of some expired claims.
func (f *fairFinder) lockExpired(t *claimTx, allowed filter, claims lookup[lockedRow]) (selection, error) {
	expired, err := claims.first(t, 1)
	if err == nil && len(expired) == 0 {
		f.recovered.set(allowed.onlyType, time.Now())
	}
	return selection{keys: keysOfRows(expired), expired: len(expired) > 0}, err
}

// lockReady locks up to n tasks of one type. If the filter allows several, they take turns.
func (f *fairFinder) lockReady(t *claimTx, allowed filter, n int) (selection, error) {
	search := func(allowed filter, n int) (selection, error) {
		return f.lockOfType(f.index.of(t, allowed.onlyType, allowed.isolated), allowed, n)
	}
	if allowed.onlyType != "" {
		return search(allowed, n)
	}
	return f.types.lock(t, f.index.ready, allowed, n, search)
}

// lockOfType needs one query unless the first tasks have groups.
func (f *fairFinder) lockOfType(r readyTasks, allowed filter, n int) (selection, error) {
	if !f.grouped.get(r.taskType) {
		claims, err := r.head().first(r.t, n)
		if err != nil || !slices.ContainsFunc(claims, func(c *claim) bool { return c.group != "" }) {
			return selection{keys: keysOf(claims), claims: claims}, err
		}
	}
	var keys []mapping.SortKey
	free, err := f.slots.read(r.t.Tx, r.taskType, allowed)
	f.grouped.set(r.taskType, err != nil)
	for limit := math.MaxInt16; err == nil && len(keys) == 0 && limit >= math.MinInt16; limit-- {
		var ok bool
		if limit, ok, err = r.highestPriority(limit); !ok {
			break
		}
		keys, err = f.lockInTurn(r, limit, free, n, allowed.keepsTurn)
	}
	return selection{keys: keys}, err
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
