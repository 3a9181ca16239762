package tasks

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// expiredInterval is how long ready tasks can delay the recovery of an expired claim, which occupies a slot of its group.
	expiredInterval = time.Second
	// interruptedWait is how long ready tasks go before an interrupted one, whose handler is probably still running.
	// Without a limit, a backlog would stop its group.
	interruptedWait = 10 * time.Second
)

// fairFinder takes the place of finder in outbox_tasks. Within a type, a higher priority goes first, and
// the groups of one priority take turns. The tasks of a group go in dueOrder.
type fairFinder struct {
	index  readyIndex
	finder *finder
	types  typeTurns
	order  *dueOrder
	head   headSearch
	groups groupTurns

	drained   sharedMap[string, bool]      // whether the last search of a type found no task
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

func newFairFinder(o *state.Outbox, finder *finder) *fairFinder {
	order := &dueOrder{}
	return &fairFinder{index: newReadyIndex(o), finder: finder, order: order, head: headSearch{order: order}, groups: groupTurns{order: order}}
}

// forbidSorting makes PostgreSQL follow the order of an index. If the table was analyzed without a backlog, it can
// otherwise sort one. Only a pool with a pipeline is known to disable JIT, which a sort that remains would trigger.
func forbidSorting(t *state.Tx, m *mapping.Mapping) error {
	if !m.NativeTasks || m.Kind() != outrider.Postgres || !t.Pipelined() {
		return nil
	}
	_, err := t.Exec(`set local enable_sort = off`)
	return err
}

// prefetch sends the queries that next will probably need after the promotion.
func (f *fairFinder) prefetch(t *claimTx, allowed filter, n int) {
	t.predicted[allowed.onlyType] = true
	drained := f.drained.get(allowed.onlyType)
	if drained || f.recoversFirst(allowed) {
		f.queueExpiredTypes(t)
	}
	ofType := func(allowed filter, n int) {
		n = allowed.limit(allowed.onlyType, n)
		if f.groups.expected(allowed.onlyType) {
			f.groups.prefetch(f.index.of(t, allowed), allowed, n)
		} else {
			f.head.prefetch(f.index.of(t, allowed), n, drained)
		}
	}
	if allowed.onlyType != "" {
		ofType(allowed, n)
	} else {
		f.types.prefetch(t, f.index.ready, allowed, n, ofType)
	}
}

// prefetchDue sends the queries of anyDue.
func (f *fairFinder) prefetchDue(t *claimTx, allowed filter) {
	f.index.of(t, allowed).highestPriority(math.MaxInt16).prefetch(t, 1)
	f.queueExpiredTypes(t)
}

// anyDue reports whether a type has a ready task or an expired claim, regardless of its limits.
func (f *fairFinder) anyDue(t *claimTx, allowed filter) (bool, error) {
	f.prefetchDue(t, allowed)
	ready, err := f.index.of(t, allowed).highestPriority(math.MaxInt16).first(t, 1)
	if err != nil || len(ready) > 0 || t.promoted == maxBatch {
		return true, err
	}
	return f.queueExpiredTypes(t).include(t, allowed.onlyType)
}

// next is like finder.next. No turn ends until claimed is called.
func (f *fairFinder) next(t *claimTx, allowed filter, n int) (s selection, err error) {
	if t.Pipelined() && !t.predicted[allowed.onlyType] {
		f.prefetch(t, allowed, n)
	}
	delete(t.predicted, allowed.onlyType)
	recoversFirst := f.recoversFirst(allowed)
	if recoversFirst {
		s, err = f.lockExpired(t, allowed, f.urgent)
	}
	if err == nil && len(s.keys) == 0 && !allowed.onlyRecovery {
		s, err = f.lockReady(t, allowed, n)
	}
	if err == nil && len(s.keys) == 0 && (!recoversFirst || allowed.keepsSlots) {
		s, err = f.lockExpired(t, allowed, f.finder.expired)
	}
	s.again = t.promoted == maxBatch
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

// urgent selects the expired claims that go before ready tasks. Only a type with a shared limit on its slots has interrupted ones.
func (f *fairFinder) urgent(allowed filter) lookup[mapping.SortKey] {
	m, r := f.finder.m, f.finder.expiredRange(allowed)
	if allowed.keepsSlots {
		r.where += ` and (claimed_by not like ? or ` + m.Times.Compare(m.ClaimedAt, `<=`, f.finder.ago(m.StuckAfter+interruptedWait)) + `)`
		r.args = append(r.args, interruptedOwner+"%")
	}
	return f.finder.locking(r)
}

// lockExpired locks the first of the expired claims that a query selects.
func (f *fairFinder) lockExpired(t *claimTx, allowed filter, claims func(filter) lookup[mapping.SortKey]) (selection, error) {
	var expired []mapping.SortKey
	possible, err := f.queueExpiredTypes(t).include(t, allowed.onlyType)
	if possible && err == nil {
		expired, err = claims(allowed).first(t, 1)
	}
	if err == nil && len(expired) == 0 {
		f.recovered.set(allowed.onlyType, time.Now())
	}
	return selection{keys: expired, expired: len(expired) > 0}, err
}

// lockReady locks up to n ready tasks. If the filter allows several types, they take turns.
func (f *fairFinder) lockReady(t *claimTx, allowed filter, n int) (selection, error) {
	search := func(allowed filter, n int) (selection, error) {
		claims, err := f.lockOfType(t, allowed, n)
		for _, c := range claims {
			c.inTurn, c.storedType = true, allowed.onlyType // MySQL also matches a name with trailing spaces
		}
		return selection{keys: keysOf(claims), claims: claims}, err
	}
	if allowed.onlyType != "" {
		return search(allowed, n)
	}
	return f.types.lock(t, f.index.ready, allowed, n, search)
}

func (f *fairFinder) lockOfType(t *claimTx, allowed filter, n int) ([]*claim, error) {
	r := f.index.of(t, allowed)
	if !f.groups.expected(r.taskType) {
		if claims, grouped, err := f.head.lock(r, n); err != nil || !grouped {
			return claims, err
		}
	}
	return f.groups.lock(r, allowed, n)
}

// claimed ends the turns that some tasks have used. They must be the first of those that a search has returned.
// anyType reports that the search has chosen their types.
func (f *fairFinder) claimed(claims []*claim, anyType bool) {
	if len(claims) == 0 || !claims[0].inTurn {
		return
	}
	var served []string // the type with the latest turn is first
	for _, c := range slices.Backward(claims) {
		f.order.forget(c)
		if !slices.Contains(served, c.storedType) {
			served = append(served, c.storedType)
			f.groups.last.set(lane{c.storedType, c.priority}, c.turnEnds)
		}
	}
	if anyType {
		slices.Reverse(served)
		f.types.claimed(served)
	}
}
