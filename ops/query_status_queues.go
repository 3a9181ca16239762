package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/drain"
	"github.com/outrider-dev/outrider/store"
)

// The status lists maxQueuedTypes types, and maxQueuedGroups groups of each.
const maxQueuedTypes, maxQueuedGroups = 10, 5

// Queue describes the due tasks of one type, or of one of its groups, that wait to start.
type Queue struct {
	Type string `json:"type"`
	// Group is empty for a whole type, and for its tasks without a group.
	Group string      `json:"group,omitempty"`
	Tasks store.Count `json:"tasks"`
	// Limit is the setting for which the tasks wait longest, such as "rate: 60/m". It can be empty.
	Limit string `json:"limit,omitempty"`
	// EndSeconds is the estimated time until the last of them starts, if no further tasks become due.
	// If it is nil, NoEstimate has the reason.
	EndSeconds *float64 `json:"end_seconds,omitempty"`
	NoEstimate string   `json:"no_estimate,omitempty"`
	// Accuracy is "about" if the counts are exact and the limits are known. Otherwise it is "roughly", "at least" or "at most".
	Accuracy string `json:"accuracy,omitempty"`
	// Where is a filter that selects the tasks.
	Where string `json:"where"`
}

// The values of Queue.Accuracy.
const about, roughly, atLeast, atMost = "about", "roughly", "at least", "at most"

// QueuedType has the waiting tasks of a type.
type QueuedType struct {
	Queue
	// Groups has the five largest. It is empty if no task has a group. OtherGroups counts the tasks of the others.
	Groups      []Queue     `json:"groups,omitempty"`
	OtherGroups store.Count `json:"other_groups,omitzero"`
}

// Outlook returns a text such as "in about 17m00s", or why there is no estimate.
func (q Queue) Outlook() string {
	if q.EndSeconds == nil {
		return "no estimate: " + q.NoEstimate
	}
	const century = 100 * 365 * 86400 // a Duration has less than three
	switch seconds := *q.EndSeconds; {
	case seconds > century:
		return "in more than 100 years"
	case seconds < 1 && q.Accuracy == atLeast:
		return "no estimate: the tasks were not all counted or measured"
	default:
		return "in " + q.Accuracy + " " + words.Age(max(time.Second, secondsToDuration(seconds).Round(time.Second)))
	}
}

// setQueues sets DestinationStatus.QueuedTypes. It runs no statement unless tasks are waiting.
func (q *Queries) setQueues(ctx context.Context, destinations []DestinationStatus, s store.Status) {
	for i, d := range s.Destinations {
		if len(d.Queues) == 0 {
			continue
		}
		workers := q.readQueueWorkers(ctx, d)
		backlogs := typeBacklogs(d, workers)
		drain.Run(flowsOf(backlogs))
		if q.cfg.adoptsTasks() {
			endTogether(backlogs, d.Pending)
		}
		slices.SortStableFunc(backlogs, func(a, b *typeBacklog) int { return cmp.Compare(b.tasks.N, a.tasks.N) })
		out, listed := &destinations[i], int64(0)
		for _, b := range backlogs[:min(len(backlogs), maxQueuedTypes)] {
			out.QueuedTypes, listed = append(out.QueuedTypes, b.describe()), listed+b.tasks.N
		}
		if d.Pending.N > listed {
			out.OtherTypes = store.Count{N: d.Pending.N - listed, Estimate: d.Pending.Estimate, Approximate: d.Pending.Approximate}
		}
	}
}

// typeBacklog has the waiting tasks of one type, and what its workers can do.
type typeBacklog struct {
	typeCapacity
	name   string
	tasks  store.Count
	groups []*groupBacklog
	rest   *groupBacklog // the tasks whose groups were not read; it is also in groups
	// accuracy replaces that of the counts, if it is set.
	accuracy string
}

type groupBacklog struct {
	drain.Group
	name  string
	tasks store.Count
	held  time.Duration
}

func typeBacklogs(d store.DestinationStatus, workers *queueWorkers) (all []*typeBacklog) {
	type key struct{ taskType, group string }
	held, groups, types := map[key]time.Duration{}, map[key]*groupBacklog{}, map[string]*typeBacklog{}
	for _, h := range d.HeldGroups {
		held[key{h.Type, h.Group}] = h.Remaining
	}
	for _, q := range slices.SortedStableFunc(slices.Values(d.Queues), func(a, b store.TaskQueue) int { return cmp.Compare(b.Priority, a.Priority) }) {
		b, k := types[q.Type], key{q.Type, q.Group}
		if b == nil {
			b = &typeBacklog{name: q.Type, typeCapacity: workers.capacityFor(q.Type)}
			types[q.Type], all = b, append(all, b)
		}
		g := groups[k]
		if q.Rest {
			g = &groupBacklog{Group: drain.Group{Unlimited: true}}
			b.rest, b.groups = g, append(b.groups, g)
		} else if g == nil {
			g = &groupBacklog{Group: drain.Group{Unlimited: q.Group == ""}, name: q.Group, held: held[k]}
			groups[k], b.groups = g, append(b.groups, g)
		}
		g.Tasks = append(g.Tasks, drain.Tasks{Priority: q.Priority, N: float64(q.Tasks.N)})
		g.tasks, b.tasks = g.tasks.Add(q.Tasks), b.tasks.Add(q.Tasks)
	}
	unknownFrom := map[string]int{} // by owner, the highest priority of a type that can keep slots for any time
	for _, b := range all {
		if highest, ok := unknownFrom[b.owner]; b.unmeasured && (!ok || b.flow.Priority > highest) {
			unknownFrom[b.owner] = b.flow.Priority
		}
	}
	for _, b := range all {
		if highest, ok := unknownFrom[b.owner]; ok && b.flow.Priority <= highest {
			b.accuracy = atLeast
		}
	}
	return all
}

// obstacleOf returns why a group has no estimate, or "".
func (b *typeBacklog) obstacleOf(g *groupBacklog) string {
	switch {
	case b.obstacle != "":
		return b.obstacle
	case g.held > 0:
		return "the group is held for " + words.Age(g.held)
	case len(b.flow.Uses) == 0 && (g.Unlimited || b.flow.GroupSpeed == 0):
		return "no worker has reported how long these tasks take"
	}
	return ""
}

// flowsOf omits the tasks that have no estimate.
func flowsOf(backlogs []*typeBacklog) (flows []*drain.Type) {
	for _, b := range backlogs {
		for _, g := range b.groups {
			if b.obstacleOf(g) == "" {
				b.flow.Groups = append(b.flow.Groups, &g.Group)
			}
		}
		flows = append(flows, &b.flow)
	}
	return flows
}

// endTogether is for an adopted table, whose types do not take turns if one worker runs them all. Any of them can have the last task.
func endTogether(backlogs []*typeBacklog, pending store.Count) {
	backlogs = slices.DeleteFunc(slices.Clone(backlogs), func(b *typeBacklog) bool { return !b.ofAllTypes || b.obstacleOf(b.groups[0]) != "" })
	var end, counted float64
	for _, b := range backlogs {
		end, counted = max(end, b.groups[0].End), counted+float64(b.tasks.N)
	}
	for i := 0; len(backlogs) > 1 && i < len(backlogs); i++ {
		if b := backlogs[i]; b.accuracy == "" && (!pending.Estimate || pending.Approximate) {
			b.groups[0].End, b.accuracy = end*float64(pending.N)/counted, atMost
		}
	}
}

func (b *typeBacklog) describe() QueuedType {
	slices.SortStableFunc(b.groups, func(x, y *groupBacklog) int {
		return cmp.Or(cmp.Compare(y.tasks.N, x.tasks.N), cmp.Compare(x.name, y.name))
	})
	last := slices.MaxFunc(b.groups, func(x, y *groupBacklog) int { return cmp.Compare(x.End, y.End) })
	t := QueuedType{Queue: b.describeEnd(last, b.tasks)}
	t.Group = ""
	unknown := func(g *groupBacklog) bool { return b.obstacleOf(g) != "" }
	if t.EndSeconds != nil && (slices.ContainsFunc(b.groups, unknown) || b.hasUnreadGroups() && b.flow.GroupSpeed > 0) {
		t.Accuracy = atLeast
	}
	if !slices.ContainsFunc(b.groups, func(g *groupBacklog) bool { return g.name != "" }) {
		return t
	}
	for _, g := range b.groups {
		if g == b.rest || len(t.Groups) == maxQueuedGroups {
			t.OtherGroups = t.OtherGroups.Add(g.tasks)
			continue
		}
		q := b.describeEnd(g, g.tasks)
		if q.Where += " " + FilterTerm("group", g.name); q.EndSeconds != nil && b.hasUnreadGroups() {
			q.Accuracy = atLeast // each of them takes a turn
		}
		t.Groups = append(t.Groups, q)
	}
	return t
}

// hasUnreadGroups ignores a rest that the error of a sample can explain.
func (b *typeBacklog) hasUnreadGroups() bool { return b.rest != nil && b.rest.tasks.N*20 > b.tasks.N }

// describeEnd describes some tasks that end with those of g.
func (b *typeBacklog) describeEnd(g *groupBacklog, tasks store.Count) Queue {
	q := Queue{Type: b.name, Group: g.name, Tasks: tasks, Where: "state:pending", NoEstimate: b.obstacleOf(g)}
	if b.name != "" {
		q.Where += " " + FilterTerm("type", b.name)
	}
	switch {
	case g.held > 0:
		return q
	case q.NoEstimate != "":
		q.Limit = b.reached
		return q
	case tasks.Estimate && !tasks.Approximate:
		q.Accuracy = atLeast
	case tasks.Approximate:
		q.Accuracy = roughly
	}
	q.Limit, q.EndSeconds, q.Accuracy = g.Limit, new(g.End+b.debt.Seconds()), cmp.Or(b.accuracy, q.Accuracy, about)
	if b.debt.Seconds() > g.End || b.unmeasured && b.reached != "" {
		q.Limit = b.reached
	}
	return q
}
