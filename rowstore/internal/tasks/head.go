package tasks

import "slices"

// headSearch locks the first ready tasks of a type, if none of them has a group.
type headSearch struct {
	order *dueOrder
	last  sharedMap[string, headRanges] // by type
}

// headRanges describes the lowest priority that a search has reached. It predicts the queries of the next search.
type headRanges struct {
	priority            int
	noUntimed, hasTimed bool
}

// prefetch sends the queries of lock. A type that was drained will probably not fill its share, so one query suffices.
func (s *headSearch) prefetch(r readyTasks, n int, drained bool) {
	r.head().prefetch(r.t, n)
	switch last := s.last.get(r.taskType); {
	case last.noUntimed, drained && n > 1 && r.t.promoted == 0:
	case last.hasTimed, r.t.promoted > 0:
		r.timedHead(last.priority).prefetch(r.t, n)
	default:
		r.anyTimed(last.priority).prefetch(r.t, 1)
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
	ranges := headRanges{priority: rest[0].priority, noUntimed: rest[0].timed()}
	if len(claims)+len(rest) == n && !ranges.noUntimed { // the limit can have hidden timed tasks
		timed, err := s.lockTimed(r, ranges.priority, n)
		if err != nil {
			return nil, false, err
		}
		rest = append(slices.DeleteFunc(rest, (*claim).timed), slices.DeleteFunc(timed, (*claim).untimed)...)
	}
	ranges.hasTimed = slices.ContainsFunc(rest, (*claim).timed)
	s.last.set(r.taskType, ranges)
	return append(claims, s.order.first(rest, n-len(claims))...), false, nil
}

// lockTimed uses a cheaper query first, unless it expects to find tasks.
func (s *headSearch) lockTimed(r readyTasks, priority, n int) ([]*claim, error) {
	if !s.last.get(r.taskType).hasTimed && r.t.promoted == 0 {
		if found, err := r.anyTimed(priority).first(r.t, 1); err != nil || len(found) == 0 {
			return nil, err
		}
	}
	return r.timedHead(priority).first(r.t, n)
}
