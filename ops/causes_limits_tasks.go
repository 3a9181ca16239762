package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

const (
	// unknownGroup stands for a group that has no running task and no hold.
	unknownGroup = "\x00"
	// slowPoll is the polling interval from which it can explain a delay.
	slowPoll = 5 * time.Second
)

// taskWaits explains why due tasks have not started.
//
// The reason for each type comes from its workers. taskWaits adds only what the rows show: which tasks are due, which
// groups are full or held, and which running tasks occupy the slots. A reason alone does not imply that a task waits.
type taskWaits struct {
	workers reportedWorkers
	backlog store.DestinationStatus
	running []store.Entry
	inGroup map[taskGroup]int // the number of running tasks
	overdue map[string]bool   // by row; see overdueTasks
	now     time.Time         // by the database's clock
}

// taskGroup identifies a group, whose name is unique only within a type.
type taskGroup struct{ taskType, name string }

// newTaskWaits combines the tasks that the collector has read with the reports of their workers.
func (c *causeCollector) newTaskWaits(ctx context.Context, workers reportedWorkers) *taskWaits {
	l := &taskWaits{workers: workers, backlog: c.backlog, running: c.running, inGroup: map[taskGroup]int{}, overdue: c.overdueTasks(ctx), now: c.now}
	for _, e := range c.running {
		l.inGroup[taskGroup{e.Type, e.Task.Group}]++
	}
	return l
}

// waitOf returns the reason for which a due task waits, if one is known. A full group precedes the other limits,
// because the task would not start if they were raised.
func (l *taskWaits) waitOf(e store.Entry) (taskWait, bool) {
	group := e.Task.Group
	held := slices.ContainsFunc(l.backlog.HeldGroups, func(h store.GroupHold) bool { return h.Type == e.Type && h.Group == group })
	instances := l.workers.instancesFor(e.Type)
	wait, reported := chooseWait(instances, group != "" && !held)
	if len(instances) == 0 || reported && !wait.isLimit() {
		return wait, reported
	}
	if limit := instances[0].GroupConcurrency; group != "" && limit > 0 && l.inGroup[taskGroup{e.Type, group}] >= limit {
		return taskWait{store.ReportedWait{Reason: waitGroupConcurrency}, instances[0]}, true
	}
	pollsSoon := func(x instance) bool { return x.state.Poll < slowPoll }
	if !reported && !held && !slices.ContainsFunc(instances, pollsSoon) {
		return taskWait{store.ReportedWait{Reason: waitPoll}, instances[0]}, true
	}
	return wait, reported
}

// waitingTasksKey identifies the tasks that one finding describes. group is set only if that group is full.
type waitingTasksKey struct {
	taskType, group string
	reason          store.WaitReason
}

// keyOf returns the key of a due task, or false if no reason is known for it.
func (l *taskWaits) keyOf(e store.Entry) (waitingTasksKey, bool) {
	w, ok := l.waitOf(e)
	key := waitingTasksKey{taskType: e.Type, reason: w.Reason}
	if w.Reason == waitGroupConcurrency {
		key.group = e.Task.Group
	}
	return key, ok
}

// findings has one for each type and reason, and for up to maxListedGroups full groups. The one with the oldest task
// is first. partial reports that pending has only some of the due tasks.
func (l *taskWaits) findings(pending []store.Entry, partial bool) (findings []Finding) {
	tasks := map[waitingTasksKey][]store.Entry{}
	var order []waitingTasksKey
	fullGroups := 0
	for _, e := range pending {
		key, ok := l.keyOf(e)
		if !ok {
			continue
		}
		tasks[key] = append(tasks[key], e)
		if len(tasks[key]) > 1 {
			continue
		}
		if key.group != "" {
			fullGroups++
		}
		if key.group == "" || fullGroups <= maxListedGroups {
			order = append(order, key)
		}
	}
	for _, key := range order {
		first := tasks[key][0]
		typed := ofType(key.taskType)
		inOtherGroup := func(e store.Entry) bool { return e.Task.Group != first.Task.Group }
		if key.reason == store.WaitGroupRate && !slices.ContainsFunc(tasks[key], inOtherGroup) {
			typed += fmt.Sprintf(" in group %q", first.Task.Group)
		}
		n := store.Count{N: int64(len(tasks[key])), Estimate: partial}
		findings = append(findings, l.finding(first, rowsText(n, "", true, typed+" waits", typed+" wait"))...)
	}
	if partial {
		findings = append(findings, l.findingsOfUnreadTasks(order)...)
	}
	return findings
}

// findingsOfUnreadTasks describes the types that have due tasks according to the status, but are not listed yet,
// because the search has ended before their first task.
func (l *taskWaits) findingsOfUnreadTasks(listed []waitingTasksKey) (findings []Finding) {
	for _, q := range l.backlog.Queues {
		e := store.Entry{Destination: l.backlog.Name, Type: q.Type, Task: &store.TaskDetails{Group: q.Group, Priority: q.Priority}}
		if q.Rest {
			e.Task.Group = unknownGroup
		}
		if key, ok := l.keyOf(e); ok && !slices.Contains(listed, key) && (key.group == "" || len(listed) < maxListedGroups) {
			listed = append(listed, key)
			findings = append(findings, l.finding(e, "tasks"+ofType(q.Type)+" wait")...)
		}
	}
	return findings
}

// queuedAdvice returns the advice for a cause whose tasks only wait for a limit; see Cause.Queued. l is nil for events.
func (l *taskWaits) queuedAdvice(c Cause, processes *processReports) (Advice, bool) {
	if l == nil || c.due == nil || c.Waiting > 0 || c.Outage || c.Ended {
		return Advice{}, false
	}
	limit := l.finding(*c.due, "")
	if !hasCode(limit, "limit-reached") || !processes.deliveredSince(c, nil) {
		return Advice{}, false
	}
	remedy := limit[0].Remedy
	if l.backlog.NewFirst != nil {
		remedy += "; retries wait for all new tasks, unless you " + claimOrderRemedy(l.backlog.NewFirst)
	}
	return Advice{Category: "transient", Limit: limit[0].Limit, Remedy: "wait, or " + remedy,
		Text: "The retry is due, and other tasks have succeeded since this error. Wait, or " + remedy + "."}, true
}

func ofType(name string) string {
	if name == "" {
		return ""
	}
	return " of type " + name
}

// finding describes the reason for which a due task waits, if one is known. subject is the start of the message.
func (l *taskWaits) finding(e store.Entry, subject string) []Finding {
	w, ok := l.waitOf(e)
	if !ok {
		return nil
	}
	f := Finding{Destination: e.Destination, Type: e.Type, Since: jsonTime(e.WaitingSince()), WaitReason: w.Reason}
	if !w.isLimit() {
		return []Finding{w.describeObstacle(f, subject)}
	}
	if w.Reason == waitGroupConcurrency {
		f.Group = e.Task.Group
	}
	f = w.describeLimit(f, subject)
	if w.Until.Sub(l.now) > store.MinCostDebt {
		f.Until = jsonTime(w.Until)
		f.Message += "; the next task starts " + words.Relative(w.Until)
		f = f.remedy("wait, or if a reported cost was wrong, end the debt with outrider retry ID on a waiting task", f.Next)
	} else if holders := l.slotHolders(w, e); len(holders) > 0 {
		f = l.describeHolders(f, w, e, holders)
	} else if higher := l.higherType(w); higher != "" {
		f.Message += ", behind higher priorities" + ofType(higher)
	}
	if w.Reason == waitGroupConcurrency {
		f.Message += l.furtherLimit(e.Type)
	}
	return []Finding{f}
}

// furtherLimit returns the end of the message for a full group, if the workers have also reached another limit.
// Raising group_concurrency alone may then start no further task.
func (l *taskWaits) furtherLimit(taskType string) string {
	w, ok := chooseWait(l.workers.instancesFor(taskType), false)
	if !ok || !w.isLimit() || w.Reason == store.WaitPriority {
		return ""
	}
	return fmt.Sprintf("; %s has also reached %s", w.owner(), w.limit())
}

// higherType returns a type with due tasks that gets the worker's rate or cost first, or "" if there is none.
func (l *taskWaits) higherType(w taskWait) string {
	if w.OfType || !slices.Contains([]store.WaitReason{store.WaitRate, store.WaitInstanceRate, store.WaitCost}, w.Reason) {
		return ""
	}
	for _, q := range l.backlog.Queues {
		if other, ok := l.limitsIn(w.by.owner, q.Type); ok && other.Priority > w.by.Priority {
			return q.Type
		}
	}
	return ""
}

// slotHolders returns the running tasks that occupy the slots for which a task waits, the oldest first.
// It returns none unless the reason is a limit on concurrency.
func (l *taskWaits) slotHolders(w taskWait, e store.Entry) (holders []store.Entry) {
	for _, r := range l.running {
		var holds bool
		switch w.Reason {
		case waitGroupConcurrency:
			holds = r.Type == e.Type && r.Task.Group == e.Task.Group
		case store.WaitConcurrency, store.WaitSharedConcurrency:
			_, sameWorker := l.limitsIn(w.by.owner, r.Type)
			holds = r.Type == e.Type || !w.OfType && sameWorker
		}
		if holds {
			holders = append(holders, r)
		}
	}
	slices.SortFunc(holders, func(a, b store.Entry) int { return startOf(a).Compare(startOf(b)) })
	return holders
}

// limitsIn returns the limits with which a worker runs a type, or false if it does not run that type.
func (l *taskWaits) limitsIn(owner, taskType string) (store.TaskLimits, bool) {
	for _, p := range l.workers {
		if x, ok := p.instanceFor(taskType); ok && x.owner == owner {
			return x.TaskLimits, true
		}
	}
	return store.TaskLimits{}, false
}

// startOf returns the earliest time at which a running task can have started.
func startOf(e store.Entry) time.Time {
	since, _ := runningSince(e)
	return since
}

// describeHolders adds to a finding what occupies the slots, and replaces its advice: higher priorities, one other
// type, or tasks that are all overdue.
func (l *taskWaits) describeHolders(f Finding, w taskWait, e store.Entry, holders []store.Entry) Finding {
	first := holders[0]
	stalled := l.overdue[holders[len(holders)-1].Row]
	sameType := len(slices.DeleteFunc(slices.Clone(holders), func(r store.Entry) bool { return r.Type != first.Type }))
	crowded := first.Type != e.Type && 2*sameType > len(holders) && (sameType > 1 || !stalled)
	shared := w.Reason != store.WaitConcurrency
	limitsOfFirst, _ := l.limitsIn(w.by.owner, first.Type)
	action := w.action()
	switch {
	case crowded && limitsOfFirst.Priority > w.by.Priority, !crowded && !stalled && first.Task.Priority > e.Task.Priority:
		f.Message += ", behind higher priorities" + ofType(first.Type)
	case crowded:
		f.Message += fmt.Sprintf("; type %s has %d of %d running tasks", first.Type, sameType, len(holders))
	case stalled:
		f.Message += fmt.Sprintf("; task %s has held a slot for %v", first.Row, l.now.Sub(startOf(first)).Truncate(time.Second))
		hangs := "if task " + first.Row + " hangs"
		if shared {
			hangs = "if its worker has crashed, wait until the claim expires; " + hangs
		}
		if cancelable(first) {
			return f.remedy(hangs+", cancel it; otherwise "+action, cancelCommand(first))
		}
		return f.remedy(hangs+", restart its handler; otherwise "+action, rowCommand("show", first.Row))
	}
	if crowded {
		separator := ", "
		if shared {
			separator = ", or "
		}
		action = "limit the " + w.key() + " of type " + first.Type + separator + "raise that of " + w.owner()
	}
	return f.remedy(action+limitTexts[w.Reason].more, "outrider list --state running")
}
