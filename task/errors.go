package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

var errNoReason = errors.New("unspecified error")

// Reject makes an error final: the task is given up at once, until a person has looked.
func Reject(err error) error {
	return &taskfail.Failure{Err: err, Class: sink.ClassRefused, Final: true}
}

// RetryAfter is an error that costs an attempt like any other. after is when to try again at
// the earliest, for tables that can keep it.
func RetryAfter(err error, after time.Duration) error {
	return &taskfail.Failure{Err: err, Class: sink.ClassOther, After: after}
}

// Postpone makes an error one that is not the task's fault, as when the other side is not
// there: it costs no attempt, up to Config.MaxPostponements. after is as in RetryAfter.
func Postpone(err error, after time.Duration) error {
	return &taskfail.Failure{Err: err, Class: sink.ClassUnreachable, Free: true, After: after}
}

// Throttle reports that a rate limit, such as HTTP status 429, has refused the task. Like Postpone, it
// uses no attempt. If the task has a group, no worker starts a task of that type and group until after
// has passed, for at most one hour. Otherwise the type is held once three tasks in a row are throttled.
func Throttle(err error, after time.Duration) error {
	return &taskfail.Failure{Err: err, Class: sink.ClassThrottled, Free: true, After: after}
}

// Snooze is no error: it is too early for the task, which is to come again after a while, for
// tables that can keep it. It costs no attempt. The delay is at least 100 ms.
func Snooze(after time.Duration) error {
	after = max(after, taskfail.MinDelay)
	return &taskfail.Failure{Err: fmt.Errorf(cause.Snoozed+"%v", after), Free: true, After: after}
}

// Send is a Handler that sends tasks to a sink; to is the place there.
func Send(s sink.Sink, to string) Handler {
	return func(ctx context.Context, t *store.Task) error {
		result := make(chan sink.Result, 1)
		s.Publish(ctx, sink.Batch{
			Messages: []sink.Message{{Record: t.Record, To: to, Redelivery: t.Again || t.Attempts > 1, MaxAttempts: t.MaxAttempts}},
			Report:   func(_ int, r sink.Result) { result <- r },
		})
		var r sink.Result // Unknown, should the sink have said nothing
		select {
		case r = <-result:
		default:
		}
		return ErrorOf(r)
	}
}

// ErrorOf converts a sink's result to what a Handler returns. It is nil if the task was delivered.
func ErrorOf(r sink.Result) error {
	if r.Status == sink.Delivered {
		return nil
	}
	err := r.Err
	if err == nil {
		err = errNoReason
	}
	free := r.Status == sink.NotSent || r.Class == sink.ClassThrottled
	f := &taskfail.Failure{Err: err, Class: cmp.Or(r.Class, sink.ClassOther), Final: r.Status == sink.Reject, Free: free, After: r.RetryAfter}
	switch {
	case errors.Is(err, taskfail.ErrInterrupted):
		f.Free, f.Interrupted = true, true
	case errors.Is(err, taskfail.ErrRunning):
		f.KeepSlot, f.Deferred, f.After = math.MaxInt64, true, taskfail.ResendInterval
	case r.Class == sink.ClassStopped:
		f.KeepSlot = math.MaxInt64
	}
	return f
}

// ResultOf is what an error of a Handler means where events are handled, as package tasksink
// does it.
func ResultOf(err error) sink.Result {
	var why *taskfail.Failure
	switch {
	case err == nil:
		return sink.Result{Status: sink.Delivered}
	case !errors.As(err, &why):
		return sink.Result{Status: sink.Retry, Class: sink.ClassOther, RetryAfter: soon, Err: err}
	case why.Final:
		return sink.Result{Status: sink.Reject, Class: why.Class, Err: err}
	case why.Free && why.Class != "":
		return sink.Result{Status: sink.NotSent, Class: why.Class, RetryAfter: why.After, Err: err}
	}
	return sink.Result{Status: sink.Retry, Class: cmp.Or(why.Class, sink.ClassOther), RetryAfter: max(soon, why.After), Err: err}
}

// soon is no wish but that the event is not tried again at once, several times, as messages to a
// broker are.
const soon = time.Nanosecond
