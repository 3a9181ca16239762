// Package drain estimates when the tasks of a backlog will have started, and which limit will delay them longest.
// The reason for which they wait now comes from their workers instead.
//
// It follows the workers' rules, but treats tasks as a continuous flow. Types with a higher priority go first, and
// those of one priority take turns. Within a type, the same holds for the groups. Whenever a group has no more
// tasks, the others share what it has used, so a count divided by one rate is usually wrong.
package drain

import (
	"cmp"
	"math"
	"slices"
)

// Limit is a capacity that the tasks of several types can share: slots, or an amount per second.
type Limit struct{ Capacity float64 }

// Type is a type of tasks. Each task takes Uses of each limit: seconds of a slot, or an amount.
type Type struct {
	Priority int
	Uses     []Use
	// GroupSpeed is the most starts per second in one group, or 0. GroupLimit names that limit.
	GroupSpeed float64
	GroupLimit string
	Groups     []*Group

	waiting []*Group
	speed   float64 // in tasks per second
	limit   string
}

// Use is how much one task needs of a limit.
type Use struct {
	*Limit
	Name   string
	Amount float64
}

// Group has the tasks of one group, or those without one.
type Group struct {
	// Tasks has the highest priority first. Run consumes it.
	Tasks []Tasks
	// Unlimited exempts the tasks from Type.GroupSpeed.
	Unlimited bool

	// End is the number of seconds until the last task starts. Limit names the limit that it waits for longest.
	End   float64
	Limit string

	speed  float64
	limit  string
	waited map[string]float64
}

// Tasks is the number of a group's tasks that have one priority.
type Tasks struct {
	Priority int
	N        float64
}

// resolution is the shortest step, as a part of the time that has passed. It bounds the steps for any number of groups.
const resolution = 0.002

// Run sets End and Limit of each group. A limit with a positive capacity must apply to each.
func Run(types []*Type) {
	for _, t := range types {
		t.waiting = slices.Clone(t.Groups)
	}
	types = slices.SortedStableFunc(slices.Values(types), func(a, b *Type) int { return cmp.Compare(b.Priority, a.Priority) })
	for now := 0.0; ; {
		if types = slices.DeleteFunc(types, func(t *Type) bool { return len(t.waiting) == 0 }); len(types) == 0 {
			return
		}
		shareLimits(types)
		step := math.Inf(1)
		for _, t := range types {
			t.shareSpeed()
			for _, g := range t.waiting {
				step = min(step, g.Tasks[0].N/g.speed)
			}
		}
		step = max(step, now*resolution)
		for _, t := range types {
			t.waiting = slices.DeleteFunc(t.waiting, func(g *Group) bool { return g.advance(now, step) })
		}
		now += step
	}
}

// advance reports whether the last task has started within a step.
func (g *Group) advance(now, step float64) (ended bool) {
	if g.waited == nil {
		g.waited = map[string]float64{}
	}
	needed := g.Tasks[0].N / g.speed
	if g.waited[g.limit] += min(step, needed); g.waited[g.limit] >= g.waited[g.Limit] {
		g.Limit = g.limit
	}
	if needed > step {
		g.Tasks[0].N -= step * g.speed
		return false
	}
	g.Tasks, g.End = g.Tasks[1:], now+needed
	return len(g.Tasks) == 0
}

// shareLimits sets the speed and the limit of types, which are in the order of their priorities.
func shareLimits(types []*Type) {
	used := map[*Limit]float64{}
	for len(types) > 0 {
		n := 1
		for n < len(types) && types[n].Priority == types[0].Priority {
			n++
		}
		takeTurns(slices.Clone(types[:n]), used)
		types = types[n:]
	}
}

// takeTurns gives each type the same speed, except those that a limit keeps below it.
func takeTurns(types []*Type, used map[*Limit]float64) {
	for len(types) > 0 {
		demand := map[*Limit]float64{}
		for _, t := range types {
			for _, u := range t.Uses {
				demand[u.Limit] += u.Amount
			}
		}
		lowest := math.Inf(1)
		for _, t := range types {
			t.speed, t.limit = t.speedOfGroups(), t.GroupLimit
			for _, u := range t.Uses { // of equal limits, the first is named
				if speed := max(0, u.Capacity-used[u.Limit]) / demand[u.Limit]; u.Amount > 0 && speed < t.speed*(1-tolerance) {
					t.speed, t.limit = speed, u.Name
				}
			}
			lowest = min(lowest, t.speed)
		}
		types = slices.DeleteFunc(types, func(t *Type) bool {
			if t.speed > lowest*(1+tolerance) {
				return false
			}
			for _, u := range t.Uses {
				used[u.Limit] += t.speed * u.Amount
			}
			return true
		})
	}
}

// tolerance hides rounding errors when speeds are compared.
const tolerance = 1e-9

func (t *Type) limitOf(g *Group) float64 {
	if g.Unlimited || t.GroupSpeed == 0 {
		return math.Inf(1)
	}
	return t.GroupSpeed
}

func (t *Type) speedOfGroups() (sum float64) {
	for _, g := range t.waiting {
		sum += t.limitOf(g)
	}
	return sum
}

// shareSpeed divides the speed of a type among its groups.
func (t *Type) shareSpeed() {
	slices.SortStableFunc(t.waiting, func(a, b *Group) int {
		return cmp.Or(cmp.Compare(b.Tasks[0].Priority, a.Tasks[0].Priority), cmp.Compare(t.limitOf(a), t.limitOf(b)))
	})
	left, end := t.speed, 0
	for i, g := range t.waiting {
		for end < len(t.waiting) && t.waiting[end].Tasks[0].Priority >= g.Tasks[0].Priority {
			end++
		}
		if g.speed, g.limit = max(0, left)/float64(end-i), t.limit; g.speed >= t.limitOf(g)*(1-tolerance) {
			g.speed, g.limit = t.limitOf(g), t.GroupLimit
		}
		left -= g.speed
	}
}
