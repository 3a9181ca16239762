package ops

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// unknownGroup stands for a group that has no running task and no hold.
const unknownGroup = "\x00"

// taskLimits finds the limit that delays a pending task, from the workers' waits and the running tasks.
type taskLimits struct {
	waits    []relay.Wait
	running  []store.Entry
	overdue  map[string]bool // by row; see overdueTasks
	held     []store.GroupHold
	now      time.Time
	newFirst *store.NewTasksFirst
}

// findings has one for each type and limit. The one with the oldest task is first.
func (l *taskLimits) findings(pending []store.Entry, partial bool, destination string) (findings []Finding) {
	queues, seen := map[[3]string][]store.Entry{}, map[string]bool{}
	var order [][3]string
	for _, e := range pending {
		w, _ := l.waitOf(e)
		key := [3]string{e.Type, w.Setting}
		if limitsGroupSlots(w) {
			key[2] = e.Task.Group
		} else {
			seen[e.Type] = true
		}
		if queues[key] = append(queues[key], e); len(queues[key]) == 1 {
			order = append(order, key)
		}
	}
	for _, key := range order[:min(len(order), maxListedGroups)] {
		typed := ofType(key[0])
		first := queues[key][0]
		if key[1] == "group_rate" && !slices.ContainsFunc(queues[key], func(e store.Entry) bool { return e.Task.Group != first.Task.Group }) {
			typed += fmt.Sprintf(" in group %q", first.Task.Group)
		}
		findings = append(findings, l.finding(first, rowsText(store.Count{N: int64(len(queues[key])), Estimate: partial}, "", true, typed+" waits", typed+" wait"))...)
	}
	for _, w := range l.waits { // the search can have ended before the first task of a type
		if partial && w.Type != "" && !limitsGroupSlots(w) && !seen[w.Type] {
			unseen := store.Entry{Destination: destination, Type: w.Type, Task: &store.TaskDetails{}}
			if w.Kind == relay.WaitGroup {
				unseen.Task.Group = unknownGroup
			}
			findings = append(findings, l.finding(unseen, "tasks"+ofType(w.Type)+" wait")...)
		}
	}
	return findings
}

// queuedAdvice returns the advice for a cause whose tasks only wait for a limit; see Cause.Queued. l is nil for events.
func (l *taskLimits) queuedAdvice(c Cause, processes *processReports) (Advice, bool) {
	if l == nil || c.due == nil || c.Waiting > 0 || c.Outage || c.Ended {
		return Advice{}, false
	}
	limit := l.finding(*c.due, "")
	if len(limit) == 0 || !processes.deliveredSince(c, nil) {
		return Advice{}, false
	}
	remedy := limit[0].Remedy
	if l.newFirst != nil {
		remedy += "; retries wait for all new tasks, unless you " + claimOrderRemedy(l.newFirst)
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

// waitOf returns the wait that applies to a task, and the tasks that hold its slots. A full group takes precedence.
func (l *taskLimits) waitOf(e store.Entry) (found relay.Wait, holders []store.Entry) {
	for _, w := range l.waits {
		group := limitsGroupSlots(w)
		if !l.canDelay(w, e) || !group && found.Kind != "" {
			continue
		}
		var running []store.Entry
		for _, r := range l.running {
			competes := r.Type == e.Type || !w.OfType && l.waitIn(w.Worker, r.Type) >= 0
			if competes && (w.Kind == relay.WaitSlots || group && r.Task.Group == e.Task.Group) {
				running = append(running, r)
			}
		}
		if limit, _ := strconv.Atoi(w.Value); !group {
			found, holders = w, running
		} else if len(running) >= limit {
			return w, running
		}
	}
	return found, holders
}

// limitsGroupSlots distinguishes group_concurrency from group_rate, which delays all groups alike.
func limitsGroupSlots(w relay.Wait) bool {
	return w.Kind == relay.WaitGroup && w.Setting != "group_rate"
}

// canDelay reports whether a wait concerns the type and the group of a task.
func (l *taskLimits) canDelay(w relay.Wait, e store.Entry) bool {
	switch {
	case w.Type != "" && w.Type != e.Type:
		return false
	case w.Kind != relay.WaitGroup:
		return true
	}
	isHeld := func(h store.GroupHold) bool { return h.Type == e.Type && h.Group == e.Task.Group }
	return e.Task.Group != "" && (limitsGroupSlots(w) || !slices.ContainsFunc(l.held, isHeld))
}

// waitIn returns the index of a worker's wait for a type, or -1. A full worker has one for each of its types.
func (l *taskLimits) waitIn(worker, taskType string) int {
	return slices.IndexFunc(l.waits, func(w relay.Wait) bool { return w.Worker == worker && (w.Type == "" || w.Type == taskType) })
}

// finding describes the limit of a task, if it has one. subject is the start of the message.
func (l *taskLimits) finding(e store.Entry, subject string) []Finding {
	w, holders := l.waitOf(e)
	if w.Kind == "" {
		return nil
	}
	f := Finding{Code: "limit-reached", Destination: e.Destination, Type: e.Type, Limit: settingOf(w), Since: jsonTime(e.WaitingSince())}
	verb, owner, scope, more := "raise", "worker "+w.Worker, "per process", ", or add workers"
	limit := f.Limit
	if w.OfType {
		owner = "type " + w.Type
	}
	if w.Shared {
		scope, more = "across all workers", "; more workers do not help"
	}
	switch w.Setting {
	case "group_concurrency":
		f.Group, scope = e.Task.Group, fmt.Sprintf("in group %q", e.Task.Group)
	case "group_rate":
		scope = "per group"
	case "every":
		verb, limit = "lower the setting", "the setting "+limit
	case "poll":
		verb, limit, more = "lower the setting", "the setting "+limit, ""
	}
	f.Message = fmt.Sprintf("%s on %s %s", subject, limit, scope)
	action := fmt.Sprintf("%s %s of %s", verb, w.Setting, owner)
	if w.Until.Sub(l.now) > store.MinCostDebt {
		f.Until, f.Message = jsonTime(w.Until), f.Message+"; the next task starts "+words.Relative(w.Until)
		return []Finding{f.remedy("wait, or if a reported cost was wrong, end the debt with outrider retry ID on a waiting task", "outrider list --state pending")}
	}
	if len(holders) == 0 {
		return []Finding{f.remedy(action+more, "outrider list --state pending")}
	}

	start := func(r store.Entry) time.Time { since, _ := runningSince(r); return since }
	slices.SortFunc(holders, func(a, b store.Entry) int { return start(a).Compare(start(b)) })
	first, command := holders[0], "outrider list --state running"
	stalled := l.overdue[holders[len(holders)-1].Row]
	sameType := len(slices.DeleteFunc(slices.Clone(holders), func(r store.Entry) bool { return r.Type != first.Type }))
	crowded := first.Type != e.Type && 2*sameType > len(holders) && (sameType > 1 || !stalled)
	switch {
	case crowded && l.waits[l.waitIn(w.Worker, first.Type)].Priority > w.Priority, !crowded && !stalled && first.Task.Priority > e.Task.Priority:
		f.Message += ", behind higher priorities" + ofType(first.Type)
	case crowded:
		f.Message += fmt.Sprintf("; type %s has %d of %d running tasks", first.Type, sameType, len(holders))
	case stalled:
		f.Message += fmt.Sprintf("; task %s has held a slot for %v", first.Row, l.now.Sub(start(first)).Truncate(time.Second))
		hangs := "if task " + first.Row + " hangs"
		if w.Shared {
			hangs = "if its worker has crashed, wait until the claim expires; " + hangs
		}
		if cancelable(first) {
			return []Finding{f.remedy(hangs+", cancel it; otherwise "+action, cancelCommand(first))}
		}
		return []Finding{f.remedy(hangs+", restart its handler; otherwise "+action, rowCommand("show", first.Row))}
	}
	if crowded {
		separator := ", "
		if w.Shared {
			separator = ", or "
		}
		action = "limit the " + w.Setting + " of type " + first.Type + separator + "raise that of " + owner
	}
	return []Finding{f.remedy(action+more, command)}
}
