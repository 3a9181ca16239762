package worker_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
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
