package worker_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// answerProbe responds to a probe with a status and a body, and passes tasks to next.
func answerProbe(status int, body string, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodOptions {
			next(w, r)
			return
		}
		respond(status, "Outrider-Probe", "1")(w, r)
		fmt.Fprint(w, body)
	}
}

func TestProbedRefusalHoldsOnlyItsInstance(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ probe, task int }{"missing handler": {200, 503}, "wrong secret": {401, 401}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "New", "Old")
			var requests atomic.Int32
			old, _ := q.start(q.serve(answerProbe(test.probe, "Old\n", refuseFirst(test.task, &requests))), "retry_delay: 1h, max_attempts: 1")
			q.await(1, `task_type = 'Old' and status = 'DONE'`)
			testkit.Until(q, "the type is held", func() bool { return old.Health().Destinations[0].Circuit == "open" })
			if d := old.Health().Destinations[0]; !strings.Contains(d.Error, strconv.Itoa(test.task)) {
				t.Errorf("the refusal is not reported: %+v", d)
			}
			q.start(q.serve(respond(204)), "retry_delay: 1h, max_attempts: 1")
			q.await(2, `status = 'DONE' and attempts = 1`)
		})
	}
}

func TestRefusalOfAHandledTypeIsNotAMissingHandler(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	pool, _ := q.start(q.serve(answerProbe(200, "A\n", respond(503))), "retry_delay: 1h")
	q.await(1, `status = 'PENDING' and available_at - claimed_at > 3599e6`)
	if d := pool.Health().Destinations[0]; d.Circuit == "open" {
		t.Errorf("the type is held: %+v", d)
	}
}

func TestNotFoundFromAWorkingEndpointUsesAnAttempt(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	q.start(q.serve(answerProbe(200, "A\n", respond(404))), "max_attempts: 1")
	q.await(1, `status = 'FAILED' and attempts = 1`)
}

func TestRunningTaskUsesNoAttempt(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	var requests atomic.Int32
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Row") == "1" && requests.Add(1) <= 25 { // more than a 429 is allowed
			q.add("A")
			respond(429, "Outrider-Refusal", "running")(w, r)
		}
	}), "retry_delay: 50ms, max_attempts: 1")
	q.await(1, `id = 1 and status in ('DONE', 'FAILED')`)
	if q.count(`id = 1 and status = 'DONE' and attempts = 1`) != 1 {
		t.Errorf("the task failed after %d requests", requests.Load())
	}
}

func TestDeadline(t *testing.T) {
	t.Parallel()
	q, earliest := newQueue(t, "A"), time.Now().Add(time.Hour).UnixMilli()
	q.start(q.serve(func(_ http.ResponseWriter, r *http.Request) {
		deadline, err := strconv.ParseInt(r.Header.Get("Outrider-Deadline"), 10, 64)
		if err != nil || deadline < earliest || deadline > time.Now().Add(time.Hour).UnixMilli() {
			t.Errorf("the deadline is %d (%v), want one hour after the request", deadline, err)
		}
	}), "timeout: 1h")
	q.await(1, `status = 'DONE'`)
}

func TestTimeoutNamesItsSetting(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "NoResponse", "NoBody")
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Type") == "NoBody" {
			_, _ = io.Copy(io.Discard, r.Body)
			w.(http.Flusher).Flush()
		}
		hang(w, r)
	}), "timeout: 1s, max_attempts: 1, concurrency: 2")
	q.await(2, `status = 'FAILED' and error like 'timeout: %(timeout: 1s)%'`)
}
