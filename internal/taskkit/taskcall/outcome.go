package taskcall

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/sink"
)

// Kind says how a call has ended. The clients use the same names.
type Kind string

// The kinds of outcomes. After the last five, the call has started no handler, or a shutdown has ended it.
const (
	Done        Kind = "done"        // The handler has returned.
	Threw       Kind = "threw"       // It has thrown an exception.
	Retry       Kind = "retry"       // It has asked for another attempt.
	Fail        Kind = "fail"        // It has rejected the work, or the payload cannot be decoded.
	Defer       Kind = "defer"       // A limit applies to the task's group, or the event's key.
	Snooze      Kind = "snooze"      // It is too early for this task or event.
	Hold        Kind = "hold"        // Something that all tasks of the type need is unavailable.
	Running     Kind = "running"     // An earlier call for the same work is still running.
	Interrupted Kind = "interrupted" // The application is shutting down.
	Unstarted   Kind = "unstarted"   // The call was too late, or the application could not start it.
	NoHandler   Kind = "no_handler"  // The application has no handler for the type.
	TooLarge    Kind = "too_large"   // The payload exceeds the application's limit.
)

// Outcome is an application's answer to the call of a task's handler or of a listener.
type Outcome struct {
	Kind Kind `json:"outcome"`
	// Message is the result of a task that is done, or else the error.
	Message string `json:"message,omitempty"`
	// Delay is the number of seconds that the handler has asked to wait.
	Delay uint64 `json:"delay,omitempty"`
	// RetryAfter is the Retry-After value of an API, which applies if there is no Delay.
	RetryAfter string `json:"retry_after,omitempty"`
	// Ambiguous reports that the cause of a Hold can also be this task alone.
	Ambiguous bool `json:"ambiguous,omitempty"`
	// Cost is the sum of the costs that the handler has reported.
	Cost *float64 `json:"cost,omitempty"`
}

const (
	// maxTaskDelay and maxEventDelay limit Outcome.Delay. A waiting event holds back its key.
	maxTaskDelay, maxEventDelay = 30 * 24 * time.Hour, time.Hour
	// maxError is how much of a message is stored as the error.
	maxError = 900
)

// effect is what an outcome means to a worker or a relay. The error begins with prefix, which tells
// reports that the rest is the application's text, and can quote the payload.
type effect struct {
	status sink.Status
	class  sink.Class
	prefix string
}

// effects has the meaning of each outcome for a task and for an event. The classes and prefixes are stored.
var effects = map[Kind]struct{ task, event effect }{
	Threw:       {effect{sink.Retry, sink.ClassRefused, cause.HandlerThrew}, effect{sink.Retry, sink.ClassOther, cause.HandlerThrew}},
	Retry:       {effect{sink.Retry, sink.ClassRefused, cause.HandlerReported}, effect{sink.Retry, sink.ClassOther, ""}},
	Fail:        {effect{sink.Reject, sink.ClassRefused, cause.HandlerRejected}, effect{sink.Reject, sink.ClassRefused, ""}},
	Defer:       {effect{sink.Retry, sink.ClassThrottled, cause.HandlerDeferred}, effect{sink.Retry, sink.ClassThrottled, ""}},
	Snooze:      {effect{sink.Retry, sink.ClassThrottled, cause.HandlerDeferred}, effect{sink.Retry, sink.ClassThrottled, ""}},
	Hold:        {effect{sink.Retry, sink.ClassThrottled, cause.HandlerDeferred}, effect{sink.Retry, sink.ClassThrottled, ""}},
	Running:     {effect{sink.Retry, sink.ClassThrottled, ""}, effect{sink.NotSent, sink.ClassHeld, ""}},
	Interrupted: {effect{sink.Retry, sink.ClassStopped, ""}, effect{sink.NotSent, sink.ClassStopped, ""}},
	Unstarted:   {effect{sink.NotSent, sink.ClassUnreachable, cause.NotStarted}, effect{sink.NotSent, sink.ClassUnreachable, cause.NotStarted}},
	NoHandler:   {effect{sink.NotSent, sink.ClassUnreachable, cause.NotStarted}, effect{sink.Retry, sink.ClassNoTarget, ""}},
	TooLarge:    {effect{sink.Reject, sink.ClassOversize, cause.NotStarted}, effect{sink.Reject, sink.ClassOversize, ""}},
}

// ForTask returns the result of a task's call. An unknown kind counts as Retry.
func (o Outcome) ForTask(now time.Time) sink.Result {
	if o.Kind == Done {
		return sink.Result{Status: sink.Delivered, Receipt: storable(o.Message)}
	}
	r := o.result(o.effects().task, o.Wait(now))
	switch o.Kind {
	case Running:
		r.Err = taskfail.ErrRunning
	case Interrupted:
		r.Err = taskfail.ErrInterrupted
	case Snooze:
		r.Err = taskfail.WaitError{Kind: taskfail.SnoozeResponse, Message: r.Err.Error()}
	case Hold:
		r.Err = taskfail.WaitError{Kind: taskfail.HoldType, Message: r.Err.Error(), Ambiguous: o.Ambiguous}
	default:
	}
	return r
}

// ForEvent returns the result of a listener's call. An unknown kind counts as Retry.
func (o Outcome) ForEvent(now time.Time) sink.Result {
	if o.Kind == Done {
		return sink.Result{Status: sink.Delivered}
	}
	r := o.result(o.effects().event, min(o.Wait(now), maxEventDelay))
	r.Part = o.Kind == Defer || o.Kind == Snooze
	if r.Class == sink.ClassOther { // Without a delay, the relay would repeat the event at once, as it does for a broker.
		r.RetryAfter = max(r.RetryAfter, time.Nanosecond)
	}
	return r
}

// Wait returns the delay that the handler has asked for, or 0.
func (o Outcome) Wait(now time.Time) time.Duration {
	delay := time.Duration(min(o.Delay, uint64(maxTaskDelay/time.Second))) * time.Second
	return cmp.Or(delay, backoff.RetryAfter(o.RetryAfter, now))
}

func (o Outcome) effects() struct{ task, event effect } {
	return cmp.Or(effects[o.Kind], effects[Retry])
}

func (o Outcome) result(e effect, wait time.Duration) sink.Result {
	text := strings.TrimSpace(strings.ReplaceAll(storable(o.Message), "\r", ""))
	text = cause.OmitMiddle(redact.Text(text), maxError)
	if e.prefix != "" && text != "" {
		text = e.prefix + ": " + text
	}
	return sink.Result{Status: e.status, Class: e.class, RetryAfter: wait, MayHaveArrived: o.Kind == Threw || o.Kind == Retry || o.Kind == Fail,
		Err: errors.New(cmp.Or(text, e.prefix, "the listener gave no reason"))}
}

// storable replaces what PostgreSQL cannot store as text.
func storable(text string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(text, "?"), "\x00", "?")
}
