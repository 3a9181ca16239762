package tasks

import (
	"slices"
	"time"
)

// timedMargin is how far a search can advance through a backlog, by the times at which its tasks were created, before
// it may meet timed tasks. A wrong value costs only a round trip or some locks.
const timedMargin = time.Second

// headSearch locks the first ready tasks of a type, if none of them has a group.
//
// The index has the untimed tasks first, so a full share of these can hide timed tasks that became due earlier. The search
// then locks a share of each range, and merges them. But retries usually became due long after the head of a backlog. The
// search reads only the time of the first in that case, because it would lock the same rows in every claim without taking one.
type headSearch struct {
	order *dueOrder
	last  sharedMap[string, headRanges] // by type
}

// headRanges describes the lowest priority that a search has reached. It predicts the queries of the next search.
type headRanges struct {
	priority  int
	noUntimed bool
	// timedNear reports that timed tasks are about to have their turn, and timedBehind that there are only later ones.
	timedNear, timedBehind bool
}

// expectsTimed reports whether a search will probably take timed tasks.
func (h headRanges) expectsTimed(t *claimTx) bool {
	return h.timedNear || t.promoted > 0 && !h.timedBehind
}

// setFirstTimed compares the first timed task with the last untimed one, by when they became due.
func (h *headRanges) setFirstTimed(firstTimed, lastUntimed int64) {
	h.timedBehind = firstTimed > lastUntimed+timedMargin.Microseconds()
	h.timedNear = !h.timedBehind
}

// prefetch sends the queries of lock. A type that was drained will probably not fill its share, so one query suffices.
func (s *headSearch) prefetch(r readyTasks, n int, drained bool) {
	r.head().prefetch(r.t, n)
	switch last := s.last.get(r.taskType); {
	case last.noUntimed, drained && n > 1 && r.t.promoted == 0:
	case last.expectsTimed(r.t):
		r.timedHead(last.priority).prefetch(r.t, n)
	default:
		r.firstTimed(last.priority).prefetch(r.t, 1)
	}
}

// lock returns up to n tasks in order, or else reports that they have groups.
func (s *headSearch) lock(r readyTasks, n int) (claims []*claim, grouped bool, _ error) {
	rest, err := r.head().first(r.t, n)
	if grouped = slices.ContainsFunc(rest, func(c *claim) bool { return c.group != "" }); err != nil || grouped || len(rest) == 0 {
		return nil, grouped, err
	}
	for {
		end := slices.IndexFunc(rest, func(c *claim) bool { return c.priority != rest[0].priority })
		if end < 0 {
			break
		}
		claims, rest = append(claims, s.order.first(rest[:end], end)...), rest[end:]
	}
	ranges := headRanges{priority: rest[0].priority, noUntimed: rest[0].timed(), timedNear: slices.ContainsFunc(rest, (*claim).timed)}
	if len(claims)+len(rest) == n && !ranges.noUntimed { // the limit can have hidden timed tasks
		rest, err = s.withTimed(r, rest, n, &ranges)
		if err != nil {
			return nil, false, err
		}
	}
	s.last.set(r.taskType, ranges)
	return append(claims, s.order.first(rest, n-len(claims))...), false, nil
}

// withTimed completes the first tasks of one priority with up to n timed ones, unless all of those became due later.
func (s *headSearch) withTimed(r readyTasks, head []*claim, n int, ranges *headRanges) ([]*claim, error) {
	untimed := slices.DeleteFunc(slices.Clone(head), (*claim).timed)
	var lastUntimed int64
	for _, c := range untimed {
		lastUntimed = max(lastUntimed, c.dueAt())
	}
	if !s.last.get(r.taskType).expectsTimed(r.t) {
		first, err := r.firstTimed(ranges.priority).first(r.t, 1)
		if err != nil || len(first) == 0 {
			return untimed, err
		}
		if first[0] > lastUntimed {
			ranges.setFirstTimed(first[0], lastUntimed)
			return head, nil
		}
	}
	timed, err := r.timedHead(ranges.priority).first(r.t, n)
	timed = slices.DeleteFunc(timed, (*claim).untimed)
	if len(timed) > 0 {
		ranges.setFirstTimed(timed[0].dueAt(), lastUntimed)
	}
	return append(untimed, timed...), err
}
