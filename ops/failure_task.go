package ops

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// The reasons why a redrive leaves out a task.
const (
	failureRunningReason  = "its failure handler is running; redrive it when that has ended"
	failureObsoleteReason = "it is the failure task of a selected task, whose redrive cancels it"
)

// FailureTaskText describes the failure task, such as "row 12, completed". It is empty if there is none.
func (d *TaskDetails) FailureTaskText() string {
	switch f := d.FailureTask; {
	case f == nil:
		return ""
	case f.Row == "":
		return "deleted by retention"
	default:
		return "row " + f.Row + ", " + string(f.Phase)
	}
}

// RedriveNote says what a redrive of a FAILED task means for its failure handler. It is empty for any other row.
func (e Event) RedriveNote() string { return redriveNote(e.Entry()) }

func redriveNote(e store.Entry) string {
	f := failureTaskOf(e)
	switch {
	case f.Phase == store.PhaseRunning:
		return "Its failure handler is running, so a redrive skips it."
	case f.HasRun && (f.Phase == store.PhasePending || f.Phase == store.PhaseFailed):
		return "Its failure handler has run, so the application may have acted on the failure. A redrive cancels its unfinished failure task."
	case f.HasRun:
		return "Its failure handler has run, so the application may have acted on the failure."
	case f.Phase == store.PhasePending || f.Phase == store.PhaseFailed:
		return "Its failure handler has not run, and a redrive cancels its failure task."
	}
	return ""
}

// failureReasons names the task that a failure task reports, or the failure task of a FAILED task.
func failureReasons(e store.Entry, settings settingsInUse) []StateReason {
	hasHandler := func(p processSettings) bool { return p.OnFailed && p.Type == e.Type }
	switch {
	case e.Task == nil:
	case e.Task.FailureOf != "":
		return []StateReason{{"failure_of", "It is the failure task of task " + e.Task.FailureOf + "."}}
	case failureTaskOf(e) != store.FailureTask{}:
		return []StateReason{{"failure_task", strings.TrimSpace("Failure task: " + newTaskDetails(e).FailureTaskText() + ". " + redriveNote(e))}}
	case e.State == store.Failed && slices.ContainsFunc(settings.all, hasHandler):
		return []StateReason{{"no_failure_task", "It has no failure task, so the failure handler of its type does not run for it. " +
			"That happens if the worker that recorded the failure lacked the handler, as during a deployment."}}
	}
	return nil
}

// awaitsFailedHandler reports whether a failure task still has the delay with which it was enqueued.
func awaitsFailedHandler(e store.Entry) bool {
	return e.State == store.Scheduled && e.Task != nil && e.Task.FailureOf != "" && !hasRun(e)
}

func awaitedHandlerText(e store.Entry) string {
	return "It is due " + dueText(e) + ", because the handler of the failed task has not answered, and may still be running. " +
		"If it runs sooner, it can report a failure of work that then succeeds. " +
		"Only if you know that this handler has ended, run: " + rowCommand("retry", e.Row)
}

// failureTaskOf returns the failure task of a FAILED task, or the zero value.
func failureTaskOf(e store.Entry) store.FailureTask {
	if e.State != store.Failed || e.Task == nil || e.Task.FailureTask == nil {
		return store.FailureTask{}
	}
	return *e.Task.FailureTask
}

func failureHandlerRuns(e store.Entry) bool { return failureTaskOf(e).Phase == store.PhaseRunning }

// RedriveSelection decides which tasks a redrive of several leaves out because of failure handlers. The zero value is ready to use.
type RedriveSelection struct {
	obsolete map[string]bool // the rows of failure tasks that have yet to be passed
}

// LeavesOut returns the reason why a task is left out, or "". Pass the otherwise eligible tasks in row order.
func (s *RedriveSelection) LeavesOut(e Event) string { return s.leavesOut(e.Entry()) }

func (s *RedriveSelection) leavesOut(e store.Entry) string {
	switch f := failureTaskOf(e); {
	case s.obsolete[e.Row]:
		delete(s.obsolete, e.Row)
		return failureObsoleteReason
	case f.Phase == store.PhaseRunning:
		return failureRunningReason
	case f.Phase == store.PhaseFailed:
		if s.obsolete == nil {
			s.obsolete = map[string]bool{}
		}
		s.obsolete[f.Row] = true
	}
	return ""
}

// runOnTask is runResolved for one task. It adds the note about its failure handler, and explains why
// that handler or a batch has prevented the change.
func (c directChange) runOnTask(ctx context.Context) (ChangeResult, error) {
	before, err := c.candidates(ctx)
	if err != nil {
		return ChangeResult{}, err
	}
	result, err := c.runResolved(ctx)
	switch {
	case err != nil:
	case len(before) == 0 && result.Changed+result.CancelRequested == 0:
		if b := c.service.batchBefore(ctx, c.ID); b != nil {
			err = b.notEnqueued(ErrConflict, "nothing was changed, because task "+c.ID)
		}
	case c.verb != VerbRedrive || len(before) == 0:
	case result.Changed > 0 && !failureHandlerRuns(before[0]):
		result.Note = redriveNote(before[0])
	case result.Changed == 0:
		after, _ := c.candidates(ctx) // the caller reports an unchanged task in any case
		if i := slices.IndexFunc(after, failureHandlerRuns); i >= 0 {
			err = outrider.WithHint(errorf(ErrConflict, "task %s was not changed, because its failure handler is running", after[i].Row),
				"repeat the command when that has ended; to see it: "+rowCommand("show", after[i].Task.FailureTask.Row))
		}
	}
	return result, err
}
