package tasks

import (
	"cmp"
	"slices"
	"time"
)

// These are microseconds, like all times in this file.
const (
	// claimAhead is how long before its start a task can be claimed. The worker is then ready in time,
	// but does not hold for long a task that another could run.
	claimAhead = int64(time.Second / time.Microsecond)
	// maxSkip is how much of a worker's rate a claim can skip because its type's rate is not yet free. Only
	// this process can give the skipped starts to other types.
	maxSkip = claimAhead / 4
)

// period is the time from a start until the next one that a rate allows, or several such times in a row.
type period struct{ from, to int64 }

// periods are in order, and do not touch each other.
type periods []period

// with returns the union with some periods.
func (ps periods) with(more ...period) (union periods) {
	all := slices.Concat(ps, more)
	slices.SortFunc(all, func(a, b period) int { return cmp.Compare(a.from, b.from) })
	for _, p := range all {
		if last := len(union) - 1; last >= 0 && p.from <= union[last].to {
			union[last].to = max(union[last].to, p.to)
		} else {
			union = append(union, p)
		}
	}
	return union
}

// calendar places the starts of one type's tasks under a rate. If the type also has a slower rate of its own, they
// leave gaps, which later claims fill with the tasks of other types.
type calendar struct {
	now         int64
	next, every int64   // everything from next on is free
	unused      periods // the gaps before next that this process owns

	ahead int64 // replaces claimAhead, unless it is 0

	typeNext, typeEvery int64
	// aligned reports that other types use the rate, so that a gap must be a whole number of their starts.
	aligned bool
}

// plan returns up to n starts in order, or else how long to wait. They are either all in gaps or all from next on.
func (c *calendar) plan(n int) (starts []int64, wait int64) {
	earliest, ahead := max(c.now, c.typeNext), cmp.Or(c.ahead, claimAhead)
	for _, gap := range c.unused {
		for start := c.first(gap.from, earliest); len(starts) < n && start+c.every <= gap.to; start = c.first(start+c.every, earliest) {
			starts, earliest = append(starts, start), start+c.typeEvery
		}
	}
	if len(starts) > 0 {
		return starts, 0
	}
	start := earliest
	if c.every == 0 { // there is no rate
		return slices.Repeat([]int64{start}, n), 0
	}
	if c.next >= c.now {
		start = c.first(c.next, earliest)
	}
	if early := earliest - max(c.now, c.next) - maxSkip; early > 0 || start > c.now+ahead {
		return nil, max(early, max(earliest, c.next)-c.now-ahead, min(start-ahead, earliest)-c.now)
	}
	for ; len(starts) < n && start <= c.now+ahead; start = c.first(start+c.every, start+c.typeEvery) {
		starts = append(starts, start)
	}
	return starts, 0
}

// first returns the first start in a free period that begins at from, but none before earliest.
func (c *calendar) first(from, earliest int64) int64 {
	if from >= earliest || !c.aligned || c.every == 0 {
		return max(from, earliest)
	}
	return from + (earliest-from+c.every-1)/c.every*c.every
}

// take removes a start from the free periods, and returns its own. Call it with the results of plan, in order.
func (c *calendar) take(start int64) period {
	taken := period{start, start + c.every}
	i := slices.IndexFunc(c.unused, func(gap period) bool { return gap.from <= start && taken.to <= gap.to })
	if i < 0 {
		if skipped := (period{max(c.now, c.next), start}); skipped.from < skipped.to {
			c.unused = append(c.unused, skipped)
		}
		c.next = taken.to
		return taken
	}
	rest := periods{{c.unused[i].from, start}, {taken.to, c.unused[i].to}}
	c.unused = slices.Replace(c.unused, i, i+1, slices.DeleteFunc(rest, func(p period) bool { return p.from == p.to })...)
	return taken
}
