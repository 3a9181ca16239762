// Package taskfail has the error with which a handler tells its worker how to treat a task. Package
// task creates it for Go handlers, and the daemon for the responses of an endpoint.
package taskfail

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/sink"
)

// ClassDeferred is the value of rowstore.ClassDeferred.
const ClassDeferred = "deferred"

// MinDelay keeps a task that is always deferred from occupying the worker and the database.
const MinDelay = 100 * time.Millisecond

// ResendInterval is the time between the requests for a task that its endpoint is still running.
const ResendInterval = 3 * time.Second

// ErrInterrupted is httpsink.ErrTaskInterrupted.
var ErrInterrupted = errors.New("the endpoint has interrupted the handler, because it is shutting down")

// ErrRunning is httpsink.ErrTaskRunning.
var ErrRunning = errors.New(cause.StillRunning + ", which was interrupted or has exceeded timeout")

// Failure is the error of an attempt, with its consequences.
type Failure struct {
	Err   error
	Class sink.Class    // empty: the attempt has not failed
	Final bool          // the task is not retried
	Free  bool          // the task is not the cause, so this normally uses no attempt
	After time.Duration // the shortest delay before the next attempt

	// Deferred records Err under ClassDeferred if no attempt is used, so that the task counts as
	// waiting instead of scheduled, and After can be shorter than the retry delay.
	Deferred bool

	// Interrupted and KeepSlot become the fields of store.Outcome if no attempt is used. The
	// type's timeout limits KeepSlot. KeepSlot without Interrupted implies that no handler was started.
	Interrupted bool
	KeepSlot    time.Duration

	// Responded reports that an endpoint has accepted the request, which ends an outage of the task's type.
	Responded bool
}

func (f *Failure) Error() string { return f.Err.Error() }
func (f *Failure) Unwrap() error { return f.Err }

// Refusal is the error of a request that an endpoint has refused. Its meaning depends on the results
// of other tasks, which only the worker knows. The worker records it, and continues with the error from Decide.
type Refusal struct {
	refusal.Refusal
	Decide func(refusal.Verdict) error
}

func (r *Refusal) Error() string { return "the endpoint refused the task" }
