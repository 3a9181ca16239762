package troubles

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// lastAttempt has two suspects, an export that outlasts both, and a constant backlog.
func lastAttempt(s *scene) {
	s.add(troubled, 1)
	if s.concurrency > 1 {
		s.add(export, 1)
	}
	s.serve(s.application(handlers{
		export:    func(http.ResponseWriter, *http.Request) { <-s.Context().Done() },
		"Backlog": func(_ http.ResponseWriter, r *http.Request) { ctxtime.Sleep(r.Context(), 100*time.Millisecond) },
		troubled: func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Outrider-Attempt") == "3" {
				s.record("last")
				s.block(w, r)
			}
			panic(http.ErrAbortHandler)
		},
	}))
	withBacklog := func(what string, done func() bool) {
		testkit.Until(s, what, func() bool {
			if s.table != "jobs" && s.count(`task_type = 'Backlog' and status = 'PENDING'`) < 2*s.concurrency { // in jobs, new tasks precede all retries
				s.add("Backlog", 2*s.concurrency)
			}
			return done()
		})
	}
	withBacklog("a last attempt", func() bool { return s.callsOf("last") > 0 })
	s.awaitOutput(`task [12] .*last attempt`, "status")
	s.othersNeedOnlyASlot(func() {
		s.wantCalls("last", 1)
		s.awaitRows(1, `task_type = 'Troubled' and status = 'PENDING'`) // the other suspect has no slot
		s.release()
	})
	withBacklog("both suspects", func() bool { return s.count(`task_type = 'Troubled' and status = 'FAILED'`) == 2 })
	s.wantCalls(troubled, 6)
}

// crashing returns a proxy for an application that loses all its connections when it runs the troubled task.
func (s *scene) crashing(others handlers) http.Handler {
	backend := httptest.NewUnstartedServer(s.application(others))
	others[troubled] = func(_ http.ResponseWriter, r *http.Request) {
		ctxtime.Sleep(r.Context(), 100*time.Millisecond)
		backend.CloseClientConnections()
	}
	backend.Config.SetKeepAlivesEnabled(false)
	backend.Start()
	s.Cleanup(backend.Close)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: backend.Listener.Addr().String()})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	return proxy
}

func crashBehindProxy(s *scene) {
	s.add(export, 3)
	s.serve(s.crashing(handlers{export: func(_ http.ResponseWriter, r *http.Request) { ctxtime.Sleep(r.Context(), time.Second) }}))
	s.awaitRows(1, `id = 1 and status = 'FAILED' and attempts = 3`)
	s.awaitRows(3, `task_type = 'Export' and status = 'DONE' and attempts = 1`)
	s.othersComplete()
	s.awaitOutput(`crash`, "status")
}

// crashWithTwoInstances has a neighbor that each crash ends too, so that either can be the cause.
func crashWithTwoInstances(s *scene) {
	s.add(export, 1)
	proxy := s.crashing(handlers{export: func(w http.ResponseWriter, r *http.Request) {
		s.block(w, r)
		ctxtime.Sleep(r.Context(), 500*time.Millisecond) // longer than the retry delay
	}})
	s.serve(proxy)
	s.serve(proxy)
	s.awaitCalls(troubled, 18) // twice as many as the free deferrals and the attempts
	s.awaitOutput(`task [12] .*may crash the application`, "status")
	s.release()
	s.awaitRows(1, `task_type = 'Export' and status = 'DONE' and attempts = 1`)
	s.awaitRows(1, `id = 1 and status = 'FAILED'`)
	s.othersComplete()
}

// rollingDeployment has a load balancer whose rotation sends every request for the task, and every
// fourth probe, to a stopped instance.
func rollingDeployment(s *scene) {
	running := s.application(nil)
	var probes atomic.Int32
	s.serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.callsOf("502") == 15, r.Header.Get("Outrider-Probe") == "schedules", r.Method == http.MethodOptions && probes.Add(1)%4 != 0:
			running.ServeHTTP(w, r)
			return
		case r.Method != http.MethodOptions:
			s.record("502")
		}
		w.WriteHeader(http.StatusBadGateway)
	}))
	s.completesOnce()
	s.othersComplete()
	s.awaitOutput(`(?i)nothing is late`, "status")
}
