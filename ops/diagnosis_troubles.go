package ops

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// holdsSlot reports whether a finding is about a task whose worker is alive, although its claim can have expired.
func (f Finding) holdsSlot() bool {
	return f.Code == "outcome-unrecorded" || f.Code == "handler-overdue"
}

// isTrouble reports whether a finding comes from a store.TaskTrouble.
func (f Finding) isTrouble() bool { return f.holdsSlot() || f.Code == "task-suspected" }

// checkTasks returns what the workers report about their tasks, and what the table shows about the others.
func (q *Queries) checkTasks(ctx context.Context, s store.Status) (findings []Finding, err error) {
	var troubles []store.TaskTrouble
	if lister := q.cfg.optional.troubleLister; lister != nil && s.Workers {
		if troubles, err = lister.TaskTroubles(ctx); err != nil {
			return nil, err
		}
	}
	for _, kind := range []store.TroubleKind{store.TroubleUnrecorded, store.TroubleOverdue, store.TroubleBadGateway, store.TroubleLastAttempt} {
		if same := slices.DeleteFunc(slices.Clone(troubles), func(t store.TaskTrouble) bool { return t.Kind != kind }); len(same) > 0 {
			findings = append(findings, q.troubleFinding(ctx, same[0], len(same)-1))
		}
	}
	running, err := q.checkRunning(ctx, s, func(row string) bool {
		return slices.ContainsFunc(troubles, func(t store.TaskTrouble) bool {
			return t.Row == row && (t.Kind == store.TroubleUnrecorded || t.Kind == store.TroubleOverdue)
		})
	})
	return append(findings, running...), err
}

// troubleFinding describes a trouble that some other tasks have too.
func (q *Queries) troubleFinding(ctx context.Context, t store.TaskTrouble, others int) Finding {
	name := taskName(t.Row, t.Type)
	if others > 0 {
		name += fmt.Sprintf(" (and %d more)", others)
	}
	f := Finding{Relay: t.Worker, Since: jsonTime(time.Now().Add(-t.Age))}
	var action string
	switch t.Kind {
	case store.TroubleUnrecorded:
		f.Code = "outcome-unrecorded"
		f.Message = fmt.Sprintf("%s holds a slot, because its outcome could not be recorded for %s: %s", name, words.Age(t.Age), q.whyUnrecorded(ctx, t))
		if t.SlotFreed {
			f.Message = fmt.Sprintf("%s has ended, but its outcome has waited for a lock on its row for %s", name, words.Age(t.Age))
		}
		action = "correct this cause, but do not restart the worker, which would repeat the task"
	case store.TroubleOverdue:
		f.Code = "handler-overdue"
		f.Message = fmt.Sprintf("%s holds a slot, because its handler has ignored its timeout for %s", name, words.Age(t.Age))
		action = "restart process " + t.Worker + ", and pass the handler's context to every call that can block"
	case store.TroubleBadGateway:
		f.Code = "task-suspected"
		f.Message = name + " may crash the application: it keeps getting status 502 just after the application has answered a probe"
		action = "read the application's log, and correct the handler or skip the task"
	case store.TroubleLastAttempt:
		f.Code = "task-suspected"
		f.Message = name + " may have caused a crash, so its last attempt delays other suspects until it ends, and all other tasks for a few seconds"
		action = "wait for that attempt"
	}
	f = f.remedy(action+"; to see the task", rowCommand("show", t.Row))
	if t.Kind == store.TroubleUnrecorded {
		f = q.blameLock(ctx, f, f.Message)
	}
	f.Summary = f.Message // the database's error can contain a semicolon
	return f
}

func (q *Queries) whyUnrecorded(ctx context.Context, t store.TaskTrouble) string {
	switch {
	case t.Error == "":
		return "the write is waiting for a lock or for the database"
	case q.cfg.masksErrors(ctx):
		return "the database's error is masked here, and is in the log of process " + t.Worker
	}
	return t.Error
}

func taskName(row, taskType string) string {
	if taskType == "" {
		return "task " + row
	}
	return "task " + row + " of type " + taskType
}

// troublesOf returns the trouble of a task, or those that it can be waiting for.
func (o Overview) troublesOf(e store.Entry) []Finding {
	return slices.DeleteFunc(slices.Clone(o.Status.Conditions), func(f Finding) bool {
		return !f.isTrouble() || e.State != store.Pending && f.Next != rowCommand("show", e.Row)
	})
}
