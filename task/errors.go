package task

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Reject makes an error final: the task is given up at once, until a person has looked.
// Here and in RetryAfter, Postpone, Throttle and HoldType, a nil err is stored as "unspecified error".
func Reject(err error) error {
	return &taskfail.Failure{Kind: taskfail.Reject, Err: err, Class: sink.ClassRefused}
}

// RetryAfter is an error that costs an attempt like any other. after is when to try again at
// the earliest, for tables that can keep it.
func RetryAfter(err error, after time.Duration) error {
	return &taskfail.Failure{Kind: taskfail.Retry, Err: err, Class: sink.ClassOther, After: after}
}

// Postpone reports an error that is not the task's fault. It uses no attempt, up to Config.MaxPostponements,
// and holds no other task. The task waits for after, or for the retry delay if that is 0. In a table
// without a due time, it waits at least for the retry delay.
func Postpone(err error, after time.Duration) error {
	return &taskfail.Failure{Kind: taskfail.Postpone, Err: err, Class: sink.ClassUnreachable, After: after}
}

// Throttle reports that a rate limit, such as HTTP status 429, has refused the task. Like Postpone, it
// uses no attempt. If the task has a group, no worker starts a task of that type and group until after
// has passed, for at most one hour. Otherwise the type is held once three tasks in a row are throttled.
func Throttle(err error, after time.Duration) error {
	return &taskfail.Failure{Kind: taskfail.Postpone, Err: err, Class: sink.ClassThrottled, After: after}
}

// HoldType reports that an API which all tasks of the type need is limited or down. No worker starts a
// task of the type, in any group, until after has passed, for at most one hour. If after is 0, consecutive
// holds double from one second to 30. The task is postponed until just after the hold, so that another one goes first.
//
// A task that is refused again while others complete holds nothing, and is treated as in Postpone.
func HoldType(err error, after time.Duration) error {
	return &taskfail.Failure{Kind: taskfail.HoldType, Err: err, Class: sink.ClassThrottled, After: max(after, 0)}
}

// ParseRetryAfter returns the delay in an HTTP Retry-After header, which has seconds or a date. It is
// at most one hour, and 0 if the value is empty, invalid or in the past.
func ParseRetryAfter(value string) time.Duration { return backoff.RetryAfter(value, time.Now()) }

// Snooze is no error: it is too early for the task, which is to come again after a while, for
// tables that can keep it. It costs no attempt. The delay is at least 100 ms.
func Snooze(after time.Duration) error {
	after = max(after, taskfail.MinDelay)
	return &taskfail.Failure{Kind: taskfail.Snooze, Err: fmt.Errorf(cause.Snoozed+"%v", after), After: after}
}

// Send is a Handler that sends tasks to a sink; to is the place there.
func Send(s sink.Sink, to string) Handler {
	return func(ctx context.Context, t *store.Task) error {
		result := make(chan sink.Result, 1)
		s.Publish(ctx, sink.Batch{
			Messages: []sink.Message{taskfail.MessageOf(t, to)},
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
	return taskfail.OfResult(r)
}

// ResultOf is what an error of a Handler means where events are handled, as package tasksink
// does it.
func ResultOf(err error) sink.Result {
	if err == nil {
		return sink.Result{Status: sink.Delivered}
	}
	f := taskfail.Of(err)
	switch attempt := rules[f.Kind].attempt; {
	case attempt == attemptFinal:
		return sink.Result{Status: sink.Reject, Class: f.Class, Err: err}
	case attempt == attemptUsed, f.Kind == taskfail.Snooze:
		return sink.Result{Status: sink.Retry, Class: cmp.Or(f.Class, sink.ClassOther), RetryAfter: max(soon, f.After), Err: err}
	}
	return sink.Result{Status: sink.NotSent, Class: f.Class, RetryAfter: f.After, Err: err}
}

// soon is no wish but that the event is not tried again at once, several times, as messages to a
// broker are.
const soon = time.Nanosecond
