package worker_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestGroupWaitsForAnInterruptedHandler(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	_, err := q.db.Exec(`insert into outbox_tasks (task_type, group_key) values ('Sync', 'acme'), ('Sync', 'acme')`)
	q.must(err)
	var running atomic.Bool
	var refused atomic.Int32
	url := q.serve(func(w http.ResponseWriter, r *http.Request) {
		switch first := r.Header.Get("Outrider-Row") == "1"; {
		case !first && running.Load():
			t.Error("the second task started while the first handler was running")
		case running.Load():
			refused.Add(1)
			respond(http.StatusTooManyRequests, "Outrider-Refusal", "running")(w, r)
		case first && refused.Load() == 0:
			running.Store(true)
			hang(w, r)
		}
	})
	const settings = "concurrency: 4, timeout: 1h, retry_delay: 1h, max_attempts: 1, types: [{name: Sync, group_concurrency: 1}]"
	_, stop := q.start(url, settings)
	testkit.Until(q, "the first request", running.Load)
	stop()
	q.start(url, settings)
	testkit.Until(q, "the refusal", func() bool { return refused.Load() > 0 })
	q.await(1, `status = 'RUNNING' and attempts = 0`)
	running.Store(false)
	q.await(2, `status = 'DONE' and attempts = 1`)
	q.await(1, `errors like '{"attempt":1,%"interrupted":true}_'`)
}

func TestCancellationReachesAnInterruptedHandler(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	_, err := q.db.Exec(`insert into outbox_tasks (task_type, group_key, status, attempts, claimed_by, claimed_at, cancel_requested_at)
		values ('Sync', 'acme', 'RUNNING', 1, 'outrider-1', 1, 1), ('Sync', 'acme', 'PENDING', 0, null, null, null)`)
	q.must(err)
	var asked atomic.Int32
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Outrider-Cancel") == "":
			if r.Header.Get("Outrider-Row") == "1" || asked.Load() < 2 {
				t.Errorf("row %s started after %d requests to cancel", r.Header.Get("Outrider-Row"), asked.Load())
			}
		case asked.Add(1) == 1:
			w.WriteHeader(http.StatusNoContent)
		default: // the handler has ended
			http.NotFound(w, r)
		}
	}), "concurrency: 4, timeout: 1h, types: [{name: Sync, group_concurrency: 1}]")
	q.await(1, `id = 2 and status = 'DONE'`)
	q.await(1, `status = 'DISCARDED' and attempts = 1 and error like '%is unknown'`)
}
