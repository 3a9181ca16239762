package worker_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func respond(code int, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(headers); i += 2 {
			w.Header().Set(headers[i], headers[i+1])
		}
		w.WriteHeader(code)
	}
}

func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func die(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func endless(w http.ResponseWriter, _ *http.Request) {
	for err := error(nil); err == nil; {
		_, err = w.Write(make([]byte, 1<<16))
	}
}

func afterStatus200(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "partial")
		w.(http.Flusher).Flush()
		next(w, r)
	}
}

func TestResponses(t *testing.T) {
	const (
		retried  = `status = 'PENDING' and attempts = 1 and error is not null`
		deferred = `status = 'PENDING' and attempts = 0 and error like 'deferred: the endpoint returned %%'
			and available_at - claimed_at between %[1]d * 1e6 - 5e5 and %[1]d * 1e6 + 5e5`
	)
	for name, test := range map[string]struct {
		handler http.HandlerFunc
		want    string
	}{
		"success":           {respond(204, "Outrider-Result", "nothing to do"), `status = 'DONE' and result = 'nothing to do'`},
		"hangs":             {hang, retried},
		"hangs in the body": {afterStatus200(hang), retried},
		"endless body":      {endless, retried},
		"dies":              {die, retried},
		"dies in the body":  {afterStatus200(die), retried},
		"redirect":          {respond(302, "Location", "/Good"), fmt.Sprintf(deferred, 3600)},
		"conflict":          {respond(409), retried},
		"server error":      {respond(500), retried},
		"gone":              {respond(410), `status = 'FAILED' and attempts = 1`},
		"invalid":           {respond(422), `status = 'FAILED' and attempts = 1`},
		"throttled":         {respond(429, "Retry-After", "600"), fmt.Sprintf(deferred, 600)},
		"bad Retry-After":   {respond(429, "Retry-After", "soon"), fmt.Sprintf(deferred, 3600)},
		"unavailable":       {respond(503), fmt.Sprintf(deferred, 3600)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The tested request reuses a connection, and another task follows it.
			q := newQueue(t, "Good", "Tested", "Good")
			timeout := "1m"
			if slices.Contains([]string{"hangs", "hangs in the body", "endless body"}, name) {
				testkit.Timed(t, "a request times out")
				timeout = "3s"
			}
			var calls atomic.Int32
			q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Outrider-Type") == "Tested" {
					calls.Add(1)
					test.handler(w, r)
				}
			}), "retry_delay: 1h, timeout: "+timeout)
			q.await(1, `task_type = 'Tested' and `+test.want)
			q.await(2, `task_type = 'Good' and status = 'DONE'`)
			if n := calls.Load(); n != 1 {
				t.Errorf("one attempt made %d requests", n)
			}
		})
	}
}

func TestRequestOfEachAttempt(t *testing.T) {
	q, requests := newQueue(t, "a/b? c"), make(chan string, 10)
	q.start(q.serve(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintln(r.RequestURI, r.Header["Idempotency-Key"], r.Header.Get("Outrider-Row"), r.Header.Get("Outrider-Attempt"),
			r.Header.Get("Outrider-Max-Attempts"), string(body))
		w.WriteHeader(500)
	})+"/{type}", "retry_delay: 10ms, max_attempts: 3")
	q.await(1, `status = 'FAILED' and attempts = 3`)
	var id string
	q.must(q.db.QueryRow(`select task_id from outbox_tasks`).Scan(&id))
	for attempt := 1; attempt <= 3; attempt++ {
		if got, want := <-requests, fmt.Sprintln("/a%2Fb%3F%20c", []string{id}, 1, attempt, 3, "{}"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDeploymentFailsNoTask(t *testing.T) {
	for name, status := range map[string]int{"TCP proxy": 0, "502": 502, "503": 503} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A", "A", "A", "A", "A")
			var up atomic.Bool
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if !up.Load() {
					w.WriteHeader(status)
				}
			}))
			server.Config.ConnState = func(c net.Conn, _ http.ConnState) {
				if status == 0 && !up.Load() {
					c.Close()
				}
			}
			server.Start()
			t.Cleanup(server.Close)
			// On a loaded machine, a probe can end before the proxy closes its connection.
			pool, _ := q.start(server.URL, "retry_delay: 10ms, max_attempts: 2")
			testkit.Until(q, "a long outage", func() bool { return pool.Health().Destinations[0].Down > 2*time.Second })
			if !pool.Health().Ready() {
				t.Error("the outage affects readiness")
			}
			up.Store(true)
			q.await(5, `status = 'DONE'`)
			if d := pool.Health().Destinations[0]; d.Circuit != "closed" {
				t.Errorf("after the outage: %+v", d)
			}
		})
	}
}

func TestStoppedApplicationUsesNoAttempt(t *testing.T) {
	q, server := newQueue(t, "A"), httptest.NewServer(respond(200, "Connection", "close"))
	pool, stop := q.start(server.URL, "retry_delay: 10ms, max_attempts: 1")
	q.await(1, `status = 'DONE'`)
	server.Close()
	q.add("A", "A")
	testkit.Until(q, "the outage", func() bool { return pool.Health().Destinations[0].Circuit == "open" })
	stop()
	q.await(2, `status = 'PENDING' and attempts = 0`)
}

func TestShutdownUsesNoAttempt(t *testing.T) {
	q := newQueue(t, "A")
	pool, stop := q.start(q.serve(hang), "timeout: 1h, max_attempts: 1")
	testkit.Until(q, "the request", func() bool { return pool.Health().Destinations[0].InFlight == 1 })
	stop()
	q.await(1, `status = 'PENDING' and attempts = 0`)
}

func TestTypesTakeTurns(t *testing.T) {
	q, order := newQueue(t, "A", "A", "A", "B", "B", "C"), make(chan string, 6)
	q.start(q.serve(func(_ http.ResponseWriter, r *http.Request) { order <- r.Header.Get("Outrider-Type") }), "concurrency: 1")
	q.await(6, `status = 'DONE'`)
	got := ""
	for range 6 {
		got += <-order
	}
	if got != "ABCABA" {
		t.Errorf("the order is %s", got)
	}
}

func TestRateIsSharedByInstancesButNotByWorkers(t *testing.T) {
	q := newQueue(t, "A", "A", "A", "B", "B", "B")
	url := q.serve(respond(200))
	for range 3 {
		q.start(url, "types: [A], rate: 1/h", "types: [B], rate: 2/s")
	}
	q.await(3, `task_type = 'B' and status = 'DONE'`)
	q.await(1, `task_type = 'A' and status = 'DONE'`)
}

func TestQueueKeepsItsNameAndPausesAllWorkers(t *testing.T) {
	q := newQueue(t)
	_, err := q.table.Tasks(t.Context(), "jobs", time.Minute)
	q.must(err)
	pool, _ := q.start(q.serve(respond(200)), "types: [A]", "types: [B]")
	for name, all := range map[string]bool{"jobs": true, "w0": false} {
		pool.SetPaused([]string{name})
		if d := pool.Health().Destinations[0]; d.Name != "jobs" || d.Paused != all {
			t.Errorf("after pausing %s: %+v", name, d)
		}
	}
}
