package worker_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func (q queue) count(where string) (n int) {
	q.Helper()
	q.must(q.db.QueryRow(`select count(*) from outbox_tasks where ` + where).Scan(&n))
	return n
}

// refuseFirst responds with a status to the first task, and completes the others.
func refuseFirst(status int, requests *atomic.Int32) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Row") == "1" {
			requests.Add(1)
			w.WriteHeader(status)
		}
	}
}

func TestGatewayTimeoutUsesAnAttempt(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	var requests atomic.Int32
	q.start(q.serve(refuseFirst(504, &requests)), "retry_delay: 10ms, max_attempts: 3")
	testkit.Until(q, "the task fails or repeats", func() bool { return requests.Load() > 3 || q.count(`status = 'FAILED'`) == 1 })
	if n := requests.Load(); n != 3 {
		t.Errorf("got %d requests, want 3", n)
	}
}

func TestOneTaskIsNoOutage(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	var requests atomic.Int32
	pool, _ := q.start(q.serve(refuseFirst(503, &requests)), "retry_delay: 1h, max_attempts: 1")
	for n := range int32(5) {
		testkit.Until(q, "the request", func() bool { return requests.Load() > n && q.count(`status = 'PENDING'`) == 1 })
		if q.count(`attempts = 0 and available_at - claimed_at > 3599e6`) != 1 {
			t.Fatalf("refusal %d shortened the retry delay, or used an attempt", n+1)
		}
		_, err := q.db.Exec(`update outbox_tasks set available_at = 0`)
		q.must(err)
	}
	if d := pool.Health().Destinations[0]; d.Circuit != "closed" {
		t.Errorf("one task opened the breaker: %+v", d)
	}
}

func TestRefusedTaskFailsWhileOthersComplete(t *testing.T) {
	t.Parallel()
	for _, status := range []int{302, 403, 404, 429, 502, 503} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A")
			var requests atomic.Int32
			q.start(q.serve(refuseFirst(status, &requests)), "retry_delay: 10ms, max_attempts: 2")
			failed := fmt.Sprintf(`status = 'FAILED' and attempts = 2 and error like '%%returned %d%%'`, status)
			// Other tasks must complete between the refusals, so this loop has no pauses.
			for began := time.Now(); q.count(failed) != 1; {
				if n := requests.Load(); n > 50 || time.Since(began) > testkit.Patience {
					t.Fatalf("the task has not failed after %d requests", n)
				}
				q.add("A")
				q.await(0, `id > 1 and status <> 'DONE'`)
			}
		})
	}
}

func TestLastTaskThatIsForbiddenFails(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A", "A", "B")
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Type") == "B" {
			w.WriteHeader(403)
		}
	}), "retry_delay: 10ms, max_attempts: 2, types: [{name: A, priority: 1}, B]")
	q.await(1, `status = 'FAILED' and attempts = 2`)
}

func TestRejectedCredentialsAndWrongURLsAreAnOutage(t *testing.T) {
	t.Parallel()
	for _, status := range []int{302, 401, 403, 404} {
		t.Run(fmt.Sprint(status), func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A", "A", "A", "A", "A")
			var accepted atomic.Bool
			pool, _ := q.start(q.serve(func(w http.ResponseWriter, _ *http.Request) {
				if !accepted.Load() {
					w.WriteHeader(status)
				}
			}), "retry_delay: 10ms, max_attempts: 1")
			testkit.Until(q, "the outage", func() bool {
				if q.count(`status = 'FAILED'`) > 0 {
					t.Fatal("a task failed")
				}
				return q.count(fmt.Sprintf(`attempts = 0 and error like 'deferred: the endpoint returned %d%%'`, status)) >= 4
			})
			if d := pool.Health().Destinations[0]; d.Circuit != "open" || !strings.Contains(d.Error, fmt.Sprint("worker w0: the endpoint returned ", status)) {
				t.Errorf("during the outage: %+v", d)
			}
			accepted.Store(true)
			q.await(5, `status = 'DONE' and attempts = 1`)
		})
	}
}

func TestRefusedTypeDoesNotDelayOthers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		status   int
		settings string
	}{
		"throttled":                {429, "concurrency: 1"},
		"throttled, listed types":  {429, "types: [{name: A, priority: 1}, B]"},
		"unavailable and is first": {503, "types: [{name: A, priority: 1}, B]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, slices.Repeat([]string{"A", "B"}, 30)...)
			var refused atomic.Int32
			pool, _ := q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Outrider-Type") == "A" {
					refused.Add(1)
					respond(test.status, "Retry-After", "600")(w, r)
				}
			}), test.settings)
			q.await(30, `task_type = 'B' and status = 'DONE'`)
			if n := refused.Load(); n >= 30 || test.status == 429 && n != 3 {
				t.Errorf("%d tasks were sent and refused", n)
			}
			if d := pool.Health().Destinations[0]; !strings.Contains(d.Error, fmt.Sprint(test.status)) {
				t.Errorf("the cause is not reported: %+v", d)
			}
		})
	}
}

func TestThrottledWorkerResumesAfterRetryAfter(t *testing.T) {
	t.Parallel()
	q := newQueue(t, slices.Repeat([]string{"A"}, 10)...)
	var requests atomic.Int32
	var refusedAt atomic.Pointer[time.Time]
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 3 {
			refusedAt.Store(new(time.Now()))
			respond(429, "Retry-After", "1")(w, r)
		} else if early := time.Second - time.Since(*refusedAt.Load()); early > 0 {
			t.Errorf("a task started %v too early", early)
		}
	}), "max_attempts: 1")
	q.await(10, `status = 'DONE'`)
}
