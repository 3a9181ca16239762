package worker_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestThrottlingHoldsOnlyItsGroup(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	for i, group := range "AAAAABBB" {
		_, err := q.db.Exec(`insert into outbox_tasks (task_type, group_key, priority, unique_key) values ('Sync', ?, ?, ?)`, string(group), -i, fmt.Sprint(string(group), i))
		q.must(err)
	}
	var refused atomic.Int32
	url := q.serve(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Outrider-Aggregate-Id")[0] == 'A' {
			refused.Add(1)
			respond(http.StatusTooManyRequests, "Retry-After", "3600")(w, r)
		}
	})
	pool, _ := q.start(url, "concurrency: 1")
	q.await(3, `group_key = 'B' and status = 'DONE'`)
	q.await(1, `attempts = 0 and error like 'deferred: %429%' and errors is null`)
	if n, health := refused.Load(), pool.Health().Destinations[0]; n != 1 || q.held("Sync") > 0 || health.Error != "" {
		t.Errorf("%d requests were refused, the type is held for %v, and the worker reports %q", n, q.held("Sync"), health.Error)
	}
}

func TestCancellationWaitsForTheEndpoint(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A")
	var asked atomic.Int32
	var running atomic.Value
	release := make(chan struct{})
	url := q.serve(func(w http.ResponseWriter, r *http.Request) {
		id := r.Header.Get("Webhook-Id")
		if r.Method == http.MethodPost {
			running.Store(id)
			select {
			case <-release:
				http.Error(w, "stopped", http.StatusInternalServerError)
			case <-r.Context().Done():
			}
			return
		}
		mac := hmac.New(sha256.New, []byte(signingKey))
		fmt.Fprintf(mac, "outrider-cancel\n%s\n%s\n", running.Load(), r.Header.Get("Webhook-Timestamp"))
		if r.Header.Get("Outrider-Cancel") != "1" || r.Header.Get("Outrider-Signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			t.Errorf("headers: %v", r.Header)
		}
		if asked.Add(1) == 1 { // a load balancer has chosen another process
			http.NotFound(w, r)
		} else {
			w.WriteHeader(http.StatusNoContent)
		}
	})
	q.start(url, "timeout: 5m")
	testkit.Until(q, "the task runs", func() bool { return running.Load() != nil })
	_, err := q.db.Exec(`update outbox_tasks set cancel_requested_at = 1`)
	q.must(err)
	testkit.Until(q, "the request is repeated", func() bool { return asked.Load() == 2 })
	q.await(1, `status = 'RUNNING'`)
	close(release)
	q.await(1, `status = 'DISCARDED' and error like '%canceled%stopped%'`)
}
