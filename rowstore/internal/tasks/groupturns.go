package tasks

import (
	"math"
	"slices"
)

const (
	// spareGroups is how many more groups a search lists than it expects to need.
	spareGroups = 2
	// maxPasses limits the queries that fill a batch when groups have fewer tasks than their shares.
	maxPasses = 3
)

// lane is the tasks of one type and priority.
type lane struct {
	taskType string
	priority int
}

// groupTurns locks the ready tasks of a type that has groups. One round trip lists the next groups and
// their free slots, and another locks a share of the batch in each.
type groupTurns struct {
	order *dueOrder

	last   sharedMap[lane, string]    // the group whose turn it was
	visits sharedMap[string, []visit] // of the last search of a type; empty unless it met a group
	ready  sharedMap[string, bool]    // whether that search has met any ready task
}

// visit describes the search of one priority. It predicts the queries of the next search.
type visit struct {
	priority int
	skipped  int // groups that were held, full or locked
	groups   int // all groups, or 0 if it did not list them all
}

// listSize returns how many groups are probably enough for n tasks.
func (v visit) listSize(n int) int {
	if v.groups > 0 {
		return min(n+v.skipped, v.groups) + spareGroups
	}
	return n + v.skipped + spareGroups
}

// expected reports whether a type probably has groups.
func (g *groupTurns) expected(taskType string) bool { return len(g.visits.get(taskType)) > 0 }

// met reports whether the last search of a type has met groups with ready tasks, even if none of them could start.
func (g *groupTurns) met(taskType string) bool { return g.expected(taskType) && g.ready.get(taskType) }

func (g *groupTurns) prefetch(r readyTasks, allowed filter, n int) {
	if r.t.Pipelined() {
		queueRooms(r.t, r.o, allowed)
	}
	limit := math.MaxInt16
	for _, v := range g.visits.get(r.taskType) {
		r.highestPriority(limit).prefetch(r.t, 1)
		r.groupsAfter(v.priority, g.last.get(lane{r.taskType, v.priority})).prefetch(r.t, v.listSize(n))
		limit = v.priority - 1
	}
}

// lock returns up to n tasks of the highest priority that has any to start, in the order of their turns.
func (g *groupTurns) lock(r readyTasks, allowed filter, n int) (claims []*claim, _ error) {
	g.prefetch(r, allowed, n)
	var visits []visit
	var rooms *groupRooms
	var grouped bool
	for limit := math.MaxInt16; len(claims) == 0 && limit >= math.MinInt16; {
		highest, err := r.highestPriority(limit).first(r.t, 1)
		if err != nil {
			return nil, err
		}
		if len(highest) == 0 {
			break
		}
		if len(visits) == 0 {
			rooms = queueRooms(r.t, r.o, allowed)
			if err := rooms.read(r.t); err != nil {
				return nil, err
			}
		}
		round := groupRound{tasks: r, order: g.order, rooms: rooms, visit: g.lastVisit(r.taskType, highest[0]), after: g.last.get(lane{r.taskType, highest[0]})}
		if claims, err = round.lock(n); err != nil {
			return nil, err
		}
		if len(claims) == 0 && !round.complete { // the next claim continues the round
			rooms.rate.leaveGroups()
			g.last.set(lane{r.taskType, highest[0]}, round.after)
		}
		grouped = grouped || slices.ContainsFunc(round.turns, func(x *turn) bool { return x.group != "" })
		visits, limit = append(visits, round.summary()), highest[0]-1
	}
	g.ready.set(r.taskType, len(visits) > 0)
	if grouped {
		g.visits.set(r.taskType, visits)
	} else if len(visits) > 0 {
		g.visits.set(r.taskType, nil)
	}
	return claims, nil
}

func (g *groupTurns) lastVisit(taskType string, priority int) visit {
	for _, v := range g.visits.get(taskType) {
		if v.priority == priority {
			return v
		}
	}
	return visit{priority: priority}
}
