package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// Trace returns the recorded history of an event, or ErrNotFound.
func (q *Queries) Trace(ctx context.Context, r DiagnosisRequest) (Traces, error) {
	details, err := q.details(ctx, r)
	if err != nil {
		return Traces{}, err
	}
	var out Traces
	for _, d := range details {
		t := EventTrace{Row: d.Record.Row, EventID: d.Record.ID, Type: d.Record.Type, Traceparent: d.Record.Traceparent}
		for _, e := range d.Entries {
			t.addTaskAttempts(e)
		}
		// A role that can read events need not have access to the other tables.
		if err := q.traceOperations(ctx, &t); err != nil {
			t.addNote("Operations could not be read: " + err.Error())
		}
		for _, e := range d.Entries {
			t.addAttempt(e)
		}
		q.traceSettlements(ctx, &t, d.Entries)
		t.finish(d, r.Destination)
		out.Traces = append(out.Traces, t)
	}
	return out, ctx.Err()
}

func (t *EventTrace) addNote(note string) {
	if !slices.Contains(t.Notes, note) {
		t.Notes = append(t.Notes, note)
	}
}

// addTaskAttempts adds the stored failures of a task, and the start of an attempt that has not failed.
func (t *EventTrace) addTaskAttempts(e store.Entry) {
	task := newTaskDetails(e)
	if task == nil {
		return
	}
	for _, a := range task.Errors {
		first, _, _ := strings.Cut(strings.TrimSpace(a.Message), "\n")
		t.Steps = append(t.Steps, TraceStep{
			At: a.EndedAt, Kind: "attempt", Destination: e.Destination, Attempts: a.Attempt, Class: a.Class, Message: a.Message, Relay: a.Worker, Interrupted: a.Interrupted,
			Text: fmt.Sprintf("attempt %d %s%s: %s", a.Attempt, a.Verb(), onWorker(a.Worker), cause.Describe(a.Class, first)),
		})
	}
	if !task.StartedAt.IsZero() && (e.State == store.InHand || e.State == store.Published) {
		t.Steps = append(t.Steps, TraceStep{At: task.StartedAt, Kind: "start", Destination: e.Destination, Relay: task.Worker,
			Text: strings.TrimSpace("attempt "+task.AttemptText()) + " started" + onWorker(task.Worker)})
	}
	if cancelRequested(e) {
		t.Steps = append(t.Steps, TraceStep{At: task.CancelRequestedAt, Kind: "operation", Destination: e.Destination, Text: "cancellation requested"})
	}
	if task.UnreadableErrors > 0 {
		t.addNote(fmt.Sprintf("Malformed lines in the column errors are omitted: %d.", task.UnreadableErrors))
	}
}

func onWorker(name string) string {
	if name == "" {
		return ""
	}
	return " on " + name
}

// hasTaskError reports whether addTaskAttempts has added the last error of e. The column error
// can have a shorter copy of it.
func (t *EventTrace) hasTaskError(e store.Entry) bool {
	start := func(message string) string { return fmt.Sprintf("%.100s", strings.Join(strings.Fields(message), " ")) }
	return slices.ContainsFunc(t.Steps, func(s TraceStep) bool {
		return s.Kind == "attempt" && s.Relay != "" &&
			(s.Class == e.Class && (start(s.Message) == start(e.Message) || errtext.Summary(s.Message) == e.Message) || s.Interrupted && cause.IsInterrupted(e.Class, e.Message))
	})
}

// addAttempt adds the last failure of e, so that it is among the steps once.
func (t *EventTrace) addAttempt(e store.Entry) {
	if e.Class == "" && e.Message == "" || cause.IsRelease(e.Class, e.Message) || t.hasTaskError(e) {
		return
	}
	step := TraceStep{
		At: jsonTime(e.LastFailure), Kind: "attempt", Destination: e.Destination, Attempts: e.Attempts, Class: e.Class, Message: e.Message,
		Text: "failed: " + cause.Describe(e.Class, e.Message),
	}
	// With masking, an operation's copy of an error is only its summary. The event's own follows, and replaces it.
	t.Steps = slices.DeleteFunc(t.Steps, func(s TraceStep) bool {
		return s.Kind == step.Kind && s.Relay == "" && s.Destination == step.Destination && s.At.Equal(step.At) &&
			(s.Message == step.Message || s.Message == errtext.Summary(step.Message) || !s.At.IsZero() && s.Class == step.Class)
	})
	if text := cause.Interruption(e.Class, e.Message); text != "" {
		step.Text, step.Interrupted = text, true
	} else if e.Task == nil && cause.IsUnsent(e.Message) {
		step.Text = "deferred because of another event's error: " + cause.Describe(e.Class, e.Message)
	} else if e.Attempts > 0 {
		step.Text = fmt.Sprintf("attempt %d %s", e.Attempts, step.Text)
	}
	if e.Attempts > 1 {
		t.addNote("Only the last error of each series of attempts is stored.")
	}
	t.Steps = append(t.Steps, step)
}

func (q *Queries) traceOperations(ctx context.Context, t *EventTrace) error {
	operations, err := eventOperations(ctx, q.db, q.cfg.Table, t.EventID)
	for _, o := range operations {
		t.addAttempt(store.Entry{
			Destination: o.Destination, Attempts: o.AttemptsBefore, Class: o.ClassBefore, Message: o.ErrorBefore, LastFailure: o.FailedAt,
		})
		text := fmt.Sprintf("%s %s by %s", o.Verb, o.Operation, o.RequestedBy)
		if o.Target != "" {
			text += " to " + o.Target
		}
		if o.ApprovedBy != "" {
			text += ", approved by " + o.ApprovedBy
		}
		t.Steps = append(t.Steps, TraceStep{
			At: o.AppliedAt, Kind: "operation", Destination: o.Destination, Operation: o.Operation, Verb: o.Verb, Actor: o.RequestedBy,
			Text: fmt.Sprintf("%s (%s): %s", text, o.State, o.Reason),
		})
	}
	return err
}

// finish sorts the steps, and puts them between the enqueue and the current states.
func (t *EventTrace) finish(d store.Detail, destination string) {
	var timed, untimed []TraceStep
	for _, s := range t.Steps {
		switch {
		case destination != "" && s.Destination != destination:
		case s.At.IsZero():
			untimed = append(untimed, s)
		default:
			timed = append(timed, s)
		}
	}
	slices.SortStableFunc(timed, func(a, b TraceStep) int { return a.At.Compare(b.At) })
	enqueued := TraceStep{At: jsonTime(d.Record.CreatedAt), Kind: "enqueued", Text: "written as row " + t.Row}
	t.Steps = slices.Concat([]TraceStep{enqueued}, timed, untimed)
	for _, e := range d.Entries {
		text, at := newEvent(e).State, time.Time{}
		if task := newTaskDetails(e); task != nil {
			text, at = task.State, task.FinishedAt
		}
		if e.Reason != "" {
			text += " (" + e.Reason + ")"
		}
		if e.State == store.Published && e.Delivery == store.DeliveryNotRecorded {
			text += " (delivery not recorded)"
		}
		t.Steps = append(t.Steps, TraceStep{At: at, Kind: "state", Destination: e.Destination, Text: text, Delivery: e.Delivery, BlockedBy: blockingRow(e)})
	}
}
