package tasks

import (
	"math"
	"slices"
)

// minProbe is the least that a claim asks of a type without a known backlog. One task then shows that there is no second.
const minProbe = 2

// contender is a type that takes turns in a claim.
type contender struct {
	size int  // the most tasks that it can get
	room int  // it gets no task once the claim has this many
	busy bool // it probably has more tasks than its share
	// search locks the first n tasks, or as many as there are. It replaces the result of an earlier call.
	search func(n int) (found int, err error)

	share int // the tasks that it is to get
	asked int // the argument of the latest search, or 0
	found int
}

// exhausted reports whether a search has found all of the type's tasks that can start.
func (c *contender) exhausted() bool { return c.found < c.asked }

// contenders divide the tasks of a claim: each gets one, then each gets a second, and so on.
//
// The claim does not know in advance which types have tasks, and it must not lock and read many more than it takes. It
// therefore divides the tasks among the types that had a backlog at the previous claim, and asks for a few of each other type.
// That is usually sufficient. If a type has fewer tasks than its share, a further search gives the rest to the others.
//
// For example, a claim of 100 tasks has 20 types, of which two were busy. It locks 50 tasks of each of these, and up to 5 of
// each other type. If it finds two of those, the busy types get 49 each.
type contenders []*contender

// deal sets the shares of n tasks, given the number of tasks that each type has. It returns the index of the type of each task.
func (cs contenders) deal(n int, has func(*contender) int) (order []int) {
	open := make([]int, len(cs))
	for i, c := range cs {
		open[i] = i
		c.share = 0
	}
	for len(open) > 0 {
		open = slices.DeleteFunc(open, func(i int) bool {
			c := cs[i]
			if len(order) >= min(n, c.room) || c.share >= min(c.size, has(c)) {
				return true
			}
			c.share++
			order = append(order, i)
			return false
		})
	}
	return order
}

// guess sets the shares for the first search. A type gets none if the busy ones before it will probably fill the claim.
func (cs contenders) guess(n int) {
	cs.deal(n, func(c *contender) int {
		if c.busy {
			return math.MaxInt
		}
		return 0
	})
	taken := 0
	for _, c := range cs {
		if c.busy {
			taken += min(c.share, 1)
		} else if taken < min(n, c.room) {
			c.share = cs.probe(c, n)
		}
	}
}

func (cs contenders) probe(c *contender, n int) int {
	return min(c.size, c.room, n, max(minProbe, n/len(cs)))
}

// lock searches for n tasks, and is then like deal. If it returns none, every type with room has been searched.
func (cs contenders) lock(t *claimTx, n int) (order []int, _ error) {
	cs.guess(n)
	for pass := 1; ; pass++ {
		short := slices.DeleteFunc(slices.Clone(cs), func(c *contender) bool { return c.exhausted() || c.share <= c.asked })
		err := t.together(len(short), func(i int) (err error) {
			c := short[i]
			c.asked = c.share
			c.found, err = c.search(c.asked)
			return err
		})
		order = cs.deal(n, func(c *contender) int { return c.found })
		if err != nil || len(short) == 0 || len(order) > 0 && pass >= maxPasses {
			return order, err
		}
		cs.revise(n, len(order) == 0)
	}
}

// revise sets the shares for a further search. If the guess has found nothing, that includes all remaining types.
func (cs contenders) revise(n int, foundNothing bool) {
	cs.deal(n, func(c *contender) int {
		if c.exhausted() {
			return c.found
		}
		return math.MaxInt
	})
	for _, c := range cs {
		if foundNothing && c.asked == 0 {
			c.share = max(c.share, cs.probe(c, n))
		}
	}
}
