package worker_test

import (
	"net/http"
	"sync"
	"testing"
	"time"
)

// crashingApplication loses all its connections when it runs the first row. Before the last attempts, it does
// so only when all tasks are running.
type crashingApplication struct {
	tasks int

	mu      sync.Mutex
	running int
	crashed chan struct{}
	refuses map[string]bool // the rows whose last attempts it refuses once, as if it were starting
}

func (a *crashingApplication) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	row, last := r.Header.Get("Outrider-Row"), r.Header.Get("Outrider-Attempt") == r.Header.Get("Outrider-Max-Attempts")
	a.mu.Lock()
	if r.Method != http.MethodPost || last && a.refuses[row] {
		delete(a.refuses, row)
		a.mu.Unlock()
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	crashed := a.crashed
	if a.running++; a.running == a.tasks || last && row == "1" {
		close(crashed)
		a.running, a.crashed = 0, make(chan struct{})
	}
	a.mu.Unlock()
	if last && row != "1" {
		a.complete(crashed)
		return
	}
	<-crashed
	panic(http.ErrAbortHandler)
}

// complete takes long enough for the worker to send any task that it runs concurrently.
func (a *crashingApplication) complete(crashed <-chan struct{}) {
	select {
	case <-crashed:
		panic(http.ErrAbortHandler)
	case <-time.After(300 * time.Millisecond):
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running--
}

func TestTaskThatCrashesTheApplicationFailsAlone(t *testing.T) {
	t.Parallel()
	for name, refuses := range map[string]map[string]bool{"restarted at once": nil, "unavailable at first": {"1": true, "2": true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A", "A", "A", "A")
			app := &crashingApplication{tasks: 4, crashed: make(chan struct{}), refuses: refuses}
			q.start(q.serve(app.ServeHTTP), "concurrency: 4, retry_delay: 100ms, max_attempts: 3")
			q.await(4, `status in ('DONE', 'FAILED') and attempts = 3`)
			var failed string
			q.must(q.db.QueryRow(`select group_concat(id) from outbox_tasks where status = 'FAILED'`).Scan(&failed))
			if failed != "1" {
				t.Errorf("the rows %s have failed, want only the first", failed)
			}
		})
	}
}
