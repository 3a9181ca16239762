// Package taskfail has the error with which a handler tells its worker how to treat a task. Package
// task creates it for Go handlers, and the daemon for the responses of an endpoint.
package taskfail

import (
	"cmp"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/sink"
)

// ClassDeferred is the value of rowstore.ClassDeferred.
const ClassDeferred = cause.Deferred

// MinDelay keeps a task that is always deferred from occupying the worker and the database.
const MinDelay = 100 * time.Millisecond

// ResendInterval is the time between the requests for a task that its endpoint is still running.
const ResendInterval = 3 * time.Second

// ErrInterrupted is httpsink.ErrTaskInterrupted.
var ErrInterrupted = errors.New("the application has interrupted the handler, because it is shutting down")

// ErrRunning is httpsink.ErrTaskRunning.
var ErrRunning = errors.New(cause.StillRunning + ", which was interrupted or has exceeded timeout")

// BadGatewayError marks the error of a 502 response that counts as unavailable.
type BadGatewayError struct{ Err error }

func (e BadGatewayError) Error() string { return e.Err.Error() }
func (e BadGatewayError) Unwrap() error { return e.Err }

// WaitError is the error of a response in which the handler says what must wait.
type WaitError struct {
	Kind      Kind
	Message   string
	Ambiguous bool // see Failure
}

func (e WaitError) Error() string { return e.Message }

// Kind is the meaning of a Failure. The table in task/outcome.go has the consequences of each.
type Kind int

// The kinds of failures.
const (
	Retry          Kind = iota // the attempt has failed
	ErrorResponse              // the same, but the response shows that the endpoint works
	Reject                     // no attempt can succeed
	Postpone                   // something that the handler needs is unavailable or throttled
	Snooze                     // it is too early for the task
	SnoozeResponse             // the same, but the response shows that the endpoint works
	HoldType                   // something that all tasks of the type need is unavailable or throttled
	Refused                    // the endpoint has refused it; the worker decides the kind from the results of other tasks
	Defer                      // the task waits for its endpoint
	DeferSuspect               // the same, but the stored error must still mark the task as a suspect
	GroupThrottled             // the endpoint throttles the task's group
	Running                    // the endpoint is still running an earlier attempt
	Unsent                     // the request was canceled before it was sent
	Interrupted                // a shutdown has ended the handler
	Abandoned                  // a shutdown has ended the request, and the handler may continue
)

// Failure is the error of an attempt.
type Failure struct {
	Kind  Kind
	Err   error // can be nil
	Class sink.Class
	After time.Duration // the shortest delay before the next attempt

	// Ambiguous, with the kind HoldType, reports that the cause can also be this task alone; see refusal.Refusal.
	Ambiguous bool
	// Unanswered reports that the call has ended without the answer of its handler, which may still be running.
	Unanswered bool
	// Timeout is how long a handler can continue without its worker. Default: the timeout of the task's type.
	Timeout time.Duration
	// FromSink reports that the error is that of a sink's result, and not of the program's own code.
	FromSink bool
	// Refusal is set for the kind Refused.
	Refusal *refusal.Refusal
}

func (f *Failure) Error() string { return cmp.Or(f.Err, errNoReason).Error() }
func (f *Failure) Unwrap() error { return f.Err }

// Of returns the Failure in a handler's error. Any other error is retried.
func Of(err error) *Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	return &Failure{Kind: Retry, Err: err, Class: sink.ClassOther}
}

var errNoReason = errors.New("unspecified error")

// OfResult converts the result of a task that a sink has not delivered.
func OfResult(r sink.Result) *Failure {
	f := &Failure{Kind: Retry, Err: r.Err, Class: cmp.Or(r.Class, sink.ClassOther), After: r.RetryAfter, Unanswered: r.Status == sink.Unknown, FromSink: true}
	switch wait, stated := errors.AsType[WaitError](r.Err); {
	case stated:
		f.Kind = wait.Kind
		f.Ambiguous = wait.Ambiguous && wait.Kind == HoldType
	case errors.Is(r.Err, ErrInterrupted):
		f.Kind = Interrupted
	case errors.Is(r.Err, ErrRunning):
		f.Kind = Running
		f.After = ResendInterval
	case r.Status == sink.NotSent && r.Class == sink.ClassStopped:
		f.Kind = Unsent
	case r.Status == sink.NotSent, r.Class == sink.ClassThrottled:
		f.Kind = Postpone
	case r.Status == sink.Reject:
		f.Kind = Reject
	}
	return f
}
