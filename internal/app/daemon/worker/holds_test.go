package worker_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func (q queue) held(taskType string) time.Duration {
	status, err := q.table.Status(q.Context())
	q.must(err)
	return status.Destinations[0].HeldTypes[taskType]
}

func TestHoldIsSharedAndEndedByRetry(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A", "A", "A")
	var raised atomic.Bool
	url := q.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Type") == "A" && !raised.Load() {
			respond(http.StatusTooManyRequests, "Retry-After", "3600")(w, r)
		}
	})
	q.start(url, "concurrency: 1")
	testkit.Until(q, "the type is held", func() bool { return q.held("A") > time.Minute })

	raised.Store(true)
	q.start(url, "concurrency: 1") // this instance has seen no refusal
	q.add("A", "B", "B", "B", "B")
	q.await(4, `task_type = 'B' and status = 'DONE'`)
	q.await(4, `task_type = 'A' and status = 'PENDING'`)

	_, err := q.table.Retry(t.Context(), store.Target{ID: "1"})
	q.must(err)
	q.await(2, `task_type = 'A' and status = 'DONE'`)
}

func TestSnoozesHoldNothingAndHaveNoLimit(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A", "A", "A", "A")
	var polls atomic.Int32
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Outrider-Row") {
		case "1", "2", "3":
			respond(http.StatusTooManyRequests, "Outrider-Wait", "task", "Outrider-Delay", "3600")(w, r)
		case "4":
			if polls.Add(1) <= 25 { // more than a deferral is allowed while others complete
				q.add("A")
				respond(http.StatusTooManyRequests, "Outrider-Wait", "task")(w, r)
			}
		}
	}), "retry_delay: 10ms, max_attempts: 1")
	q.await(26, `status = 'DONE' and attempts = 1`)
}

func TestPostponementIgnoresTheBackoff(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	q.configure = func(c *worker.Config) {
		c.Endpoints[0].Handlers = map[string]task.Handler{"": func(context.Context, *store.Task) error { return task.Postpone(nil, 0) }}
	}
	q.start(q.serve(nil), "retry_delay: 1h, backoff: {base: 1m}")
	q.await(1, `status = 'PENDING' and available_at - claimed_at > 3599e6`)
}
