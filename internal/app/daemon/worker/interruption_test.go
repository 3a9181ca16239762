package worker_test

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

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
	q.await(1, `errors like '{"attempt":1,%"interrupted":true,"unanswered":true}_'`)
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

func TestRunningAnswerUsesNoStart(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"rate: 1/h", "instance_rate: 1/h", "every: 1h", "types: [{name: A, rate: 1/h}]"} {
		t.Run(limit, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A", "A", "A", "A")
			q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
				if row := r.Header.Get("Outrider-Row"); row == "1" || row == "2" {
					respond(http.StatusTooManyRequests, "Outrider-Refusal", "running")(w, r)
				}
			}), "concurrency: 1, retry_delay: 1h, "+limit)
			q.await(1, `status = 'DONE'`)
			q.await(2, `status = 'PENDING' and attempts = 0 and error like 'deferred: %still running%' and available_at - claimed_at < 10e6`)
			q.await(1, `id = 4 and status = 'PENDING' and claimed_at is null`) // the start of the third has reached the limit
		})
	}
}

func TestInterruptedTaskGoesBeforeOthersOnlyAfterAWait(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		owner   string
		expired int // seconds ago
		want    []string
	}{
		"interrupted":          {"outrider-interrupted-0", 0, []string{"2", "3", "1"}},
		"interrupted long ago": {"outrider-interrupted-0", 3600, []string{"2", "1", "3"}},
		"crashed":              {"outrider-17", 0, []string{"2", "1", "3"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Timed(t, "the age of an expired claim")
			q := newQueue(t, "Sync", "Sync", "Sync")
			_, err := q.db.Exec(`update outbox_tasks set status = 'RUNNING', group_key = 'acme', claimed_by = ?, claimed_at = 4e15 where id = 1`, test.owner)
			q.must(err)
			var mu sync.Mutex
			var order []string
			q.start(q.serve(func(_ http.ResponseWriter, r *http.Request) {
				mu.Lock()
				defer mu.Unlock()
				if order = append(order, r.Header.Get("Outrider-Row")); len(order) == 1 {
					time.Sleep(time.Second) // the subject: expired claims go first only after expiredInterval
					if _, err := q.db.Exec(`update outbox_tasks set claimed_at = ? where id = 1`, time.Now().UnixMicro()-int64(61+test.expired)*1e6); err != nil {
						t.Error(err)
					}
				}
			}), "concurrency: 1, types: [{name: Sync, group_concurrency: 1}]")
			q.await(3, `status = 'DONE'`)
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(order, test.want) {
				t.Errorf("the rows ran in the order %v, want %v", order, test.want)
			}
		})
	}
}

func TestInterruptionByTheEndpointUsesNoAttempt(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	var requests atomic.Int32
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			respond(http.StatusServiceUnavailable, "Outrider-Refusal", "interrupted")(w, r)
		}
	}), "retry_delay: 1h, max_attempts: 1")
	q.await(1, `status = 'DONE' and attempts = 1 and errors like '%"interrupted":true}_'`)
}

func TestInterruptedTaskKeepsItsPlace(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A", "A", "A")
	pool, stop := q.start(q.serve(hang), "concurrency: 1, timeout: 1h")
	testkit.Until(q, "the request", func() bool { return pool.Health().Destinations[0].InFlight == 1 })
	stop()
	q.await(1, `id = 1 and status = 'PENDING' and error like 'stopped: %'`)
	order := make(chan string, 3)
	q.start(q.serve(func(_ http.ResponseWriter, r *http.Request) { order <- r.Header.Get("Outrider-Row") }), "concurrency: 1")
	q.await(3, `status = 'DONE'`)
	if first := <-order; first != "1" {
		t.Errorf("row %s ran before the interrupted one", first)
	}
}
