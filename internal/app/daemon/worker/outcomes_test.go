package worker_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// firstOutcome runs a task once, with an HTTP handler or the error of a Go handler. It describes the row as
// "status attempts delay [effects] error", with the delay in minutes.
func firstOutcome(t *testing.T, handler any, set string) string {
	t.Helper()
	q, rows := newQueue(t, "A"), make(chan string, 1)
	if set != "" {
		_, err := q.db.Exec(`update outbox_tasks set ` + set)
		q.must(err)
	}
	endpoint, isHTTP := handler.(http.HandlerFunc)
	q.configure = func(c *worker.Config) {
		if result, _ := handler.(error); !isHTTP {
			c.Endpoints[0].Handlers = map[string]task.Handler{"": func(context.Context, *store.Task) error { return result }}
		}
		c.Ended = func(_ string, _ *store.Task, o store.Outcome, _ time.Duration) {
			select {
			case rows <- q.describe(o):
			default:
			}
		}
	}
	q.start(q.serve(endpoint), "retry_delay: 10m, max_attempts: 3")
	return <-rows
}

func (q queue) describe(o store.Outcome) string {
	var row, stored string
	err := q.db.QueryRow(`select printf('%s %d %dm', status, attempts, max(0, round((available_at - claimed_at) / 6e7))), coalesce(error, '-')
		from outbox_tasks`).Scan(&row, &stored)
	if err != nil {
		return err.Error()
	}
	var effects []string
	for i, has := range []bool{o.Interrupted, o.KeepSlot > 0, o.Unstarted, o.GroupHold > 0, o.Hold > 0} {
		if has {
			effects = append(effects, []string{"interrupted", "slot", "unstarted", "hold", "type"}[i])
		}
	}
	return fmt.Sprintf("%s %v %s", row, effects, stored)
}

func TestStoredOutcomes(t *testing.T) {
	t.Parallel()
	const (
		last    = `attempts = 2`
		grouped = `group_key = 'g'`
		crashed = last + `, error = 'unreachable: connection lost before the response'`
	)
	cause := errors.New("cause")
	sent := func(status sink.Status, class sink.Class, err error) error {
		return task.ErrorOf(sink.Result{Status: status, Class: class, Err: err})
	}
	for _, test := range []struct {
		name      string
		handler   any
		set, want string // want is a prefix
	}{
		{"204", respond(204), "", "DONE 1 0m [] -"},
		{"500", respond(500), "", "PENDING 1 10m [] refused: the endpoint returned 500"},
		{"500 with a delay", respond(500, "Outrider-Delay", "3600"), "", "PENDING 1 60m [] refused: the endpoint returned 500"},
		{"500 at last", respond(500), last, "FAILED 3 0m [] refused: the endpoint returned 500"},
		{"422", respond(422), "", "FAILED 1 0m [] refused: the endpoint returned 422"},
		{"401", respond(401), "", "PENDING 0 10m [] deferred: the endpoint returned 401"},
		{"404", respond(404), "", "PENDING 0 10m [] deferred: the endpoint returned 404"},
		{"429", respond(429, "Retry-After", "120"), "", "PENDING 0 2m [] deferred: the endpoint returned 429"},
		{"429 in a group", respond(429), grouped, "PENDING 0 10m [hold] deferred: the endpoint returned 429"},
		{"429 from the handler", respond(429, "Outrider-Delay", "120"), "", "PENDING 0 2m [] deferred: the handler deferred the task"},
		{"task waits", respond(429, "Outrider-Wait", "task", "Outrider-Delay", "120"), grouped, "PENDING 0 2m [] -"},
		{"task waits without a delay", respond(429, "Outrider-Wait", "Task"), last, "PENDING 2 10m [] -"},
		{"type waits", respond(429, "Outrider-Wait", "type", "Retry-After", "120"), grouped, "PENDING 0 2m [type] deferred: the handler deferred the task"},
		{"unknown wait", respond(429, "Outrider-Wait", "region"), grouped, "PENDING 0 10m [hold] deferred: the endpoint returned 429"},
		{"wait with another status", respond(500, "Outrider-Wait", "type"), "", "PENDING 1 10m [] refused: the endpoint returned 500"},
		{"502 at last", respond(502), last, "PENDING 2 10m [] deferred: the endpoint returned 502"},
		{"520", respond(520), "", "PENDING 1 10m [] timeout: the endpoint returned 520"},
		{"521", respond(521), "", "PENDING 0 10m [] deferred: the endpoint returned 521"},
		{"523", respond(523), "", "PENDING 0 10m [] deferred: the endpoint returned 523"},
		{"524", respond(524), "", "PENDING 1 10m [] timeout: the endpoint returned 524"},
		{"525", respond(525), "", "PENDING 0 10m [] deferred: the endpoint returned 525"},
		{"526", respond(526), "", "PENDING 0 10m [] deferred: the endpoint returned 526"},
		{"530", respond(530), "", "PENDING 0 10m [] deferred: the endpoint returned 530"},
		{"503 after a crash", respond(503), crashed, "PENDING 2 10m [] unreachable: connection lost"},
		{"no response", http.HandlerFunc(die), "", "PENDING 1 10m [] unreachable: connection lost"},
		{"still running", respond(409, "Outrider-Refusal", "running"), grouped, "PENDING 0 0m [slot unstarted] deferred: the application is still running"},
		{"interrupted", respond(503, "Outrider-Refusal", "interrupted"), last, "PENDING 2 0m [interrupted] stopped: interrupted by a shutdown"},

		{"nil", nil, "", "DONE 1 0m [] -"},
		{"error", cause, "", "PENDING 1 10m [] other: cause"},
		{"error at last", cause, last, "FAILED 3 0m [] other: cause"},
		{"Reject", fmt.Errorf("wrapped: %w", task.Reject(cause)), "", "FAILED 1 0m [] refused: wrapped: cause"},
		{"RetryAfter", task.RetryAfter(cause, time.Hour), "", "PENDING 1 60m [] other: cause"},
		{"short RetryAfter", task.RetryAfter(cause, time.Minute), "", "PENDING 1 10m [] other: cause"},
		{"Postpone", task.Postpone(cause, time.Minute), last, "PENDING 2 1m [] deferred: cause"},
		{"Postpone without a delay", task.Postpone(cause, 0), "", "PENDING 0 10m [] deferred: cause"},
		{"Postpone into the past", fmt.Errorf("wrapped: %w", task.Postpone(cause, -time.Hour)), "", "PENDING 0 10m [] deferred: wrapped: cause"},
		{"short Throttle", task.Throttle(cause, time.Minute), "", "PENDING 0 1m [] deferred: cause"},
		{"HoldType", task.HoldType(cause, time.Minute), grouped, "PENDING 0 1m [type] deferred: cause"},
		{"HoldType without a delay", task.HoldType(cause, 0), last, "PENDING 2 0m [type] deferred: cause"},
		{"Snooze after a deferral", task.Snooze(time.Minute), `error = 'deferred: quota'`, "PENDING 0 1m [] -"},
		{"Snooze after a failure", task.Snooze(time.Minute), `error = 'other: cause'`, "PENDING 0 1m [] other: cause"},
		{"Throttle", task.Throttle(cause, time.Hour), "", "PENDING 0 60m [] deferred: cause"},
		{"Throttle in a group", task.Throttle(cause, time.Hour), grouped, "PENDING 0 60m [hold] deferred: cause"},
		{"Snooze", task.Snooze(time.Minute), last, "PENDING 2 1m [] -"},

		{"sink without a result", sent(sink.Unknown, "", nil), "", "PENDING 1 10m [] other: unspecified error"},
		{"sink rejects", sent(sink.Reject, sink.ClassOversize, cause), "", "FAILED 1 0m [] oversize: cause"},
		{"sink is unavailable", sent(sink.NotSent, sink.ClassAuth, cause), "", "PENDING 0 10m [] deferred: cause"},
		{"sink stops after sending", sent(sink.Unknown, sink.ClassStopped, cause), "", "PENDING 1 10m [] stopped: cause"},
		{"sink stops before sending", sent(sink.NotSent, sink.ClassStopped, cause), "", "PENDING 0 10m [slot unstarted] stopped: cause"},
		{"sink is still running it", sent(sink.Retry, sink.ClassThrottled, httpsink.ErrTaskRunning), grouped, "PENDING 0 0m [slot unstarted] deferred: the application is still"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			if got := firstOutcome(t, test.handler, test.set); !strings.HasPrefix(got, test.want) {
				t.Errorf("the row is %q, want %q", got, test.want)
			}
		})
	}
}
