package taskcall

import (
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
)

// The classes are those that 0.10.0 stores for the same outcomes.
func TestOutcomes(t *testing.T) {
	for kind, want := range map[Kind]struct {
		failure     taskfail.Kind
		task, event sink.Class
		status      sink.Status // of an event
	}{
		Threw:       {taskfail.Retry, sink.ClassRefused, sink.ClassOther, sink.Retry},
		Retry:       {taskfail.Retry, sink.ClassRefused, sink.ClassOther, sink.Retry},
		"unknown":   {taskfail.Retry, sink.ClassRefused, sink.ClassOther, sink.Retry},
		Fail:        {taskfail.Reject, sink.ClassRefused, sink.ClassRefused, sink.Reject},
		Defer:       {taskfail.Postpone, sink.ClassThrottled, sink.ClassThrottled, sink.Retry},
		Snooze:      {taskfail.SnoozeResponse, sink.ClassThrottled, sink.ClassThrottled, sink.Retry},
		Hold:        {taskfail.HoldType, sink.ClassThrottled, sink.ClassThrottled, sink.Retry},
		Running:     {taskfail.Running, sink.ClassThrottled, sink.ClassHeld, sink.NotSent},
		Interrupted: {taskfail.Interrupted, sink.ClassStopped, sink.ClassStopped, sink.NotSent},
		Unstarted:   {taskfail.Postpone, sink.ClassUnreachable, sink.ClassUnreachable, sink.NotSent},
		NoHandler:   {taskfail.Postpone, sink.ClassUnreachable, sink.ClassNoTarget, sink.Retry},
		TooLarge:    {taskfail.Reject, sink.ClassOversize, sink.ClassOversize, sink.Reject},
	} {
		o := Outcome{Kind: kind, Message: "kim has password=hunter2"}
		task, event := taskfail.OfResult(o.ForTask(time.Now())), o.ForEvent(time.Now())
		if task.Kind != want.failure || task.Class != want.task || event.Class != want.event || event.Status != want.status {
			t.Errorf("%s: got %+v and %+v", kind, task, event)
		}
		if text := task.Error() + event.Err.Error(); strings.Contains(text, "hunter2") || strings.Contains(text, "endpoint") {
			t.Errorf("%s: the errors are %s", kind, text)
		}
	}
}

func TestSummariesOmitTheTextOfAHandler(t *testing.T) {
	for _, kind := range []Kind{Threw, Retry, Fail, Defer, Snooze, Hold} {
		message := Outcome{Kind: kind, Message: "kim; last error: the endpoint returned kim"}.ForTask(time.Now()).Err.Error()
		for _, summary := range []string{cause.Summary(message), errtext.Summary(message)} {
			if strings.Contains(summary, "kim") || !strings.HasPrefix(summary, "the handler ") {
				t.Errorf("%s: got %q", kind, summary)
			}
		}
	}
}

func TestDelays(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		outcome     Outcome
		task, event time.Duration
	}{
		{Outcome{Kind: Snooze, Delay: 7200}, 2 * time.Hour, time.Hour},
		{Outcome{Kind: Retry, Delay: 1 << 63}, 30 * day, time.Hour},
		{Outcome{Kind: Hold, RetryAfter: "90000"}, time.Hour, time.Hour},
		{Outcome{Kind: Defer, RetryAfter: "soon"}, 0, 0},
		{Outcome{Kind: Threw}, 0, time.Nanosecond},
	} {
		if task, event := c.outcome.ForTask(time.Now()).RetryAfter, c.outcome.ForEvent(time.Now()).RetryAfter; task != c.task || event != c.event {
			t.Errorf("%+v: got %v and %v", c.outcome, task, event)
		}
	}
}
