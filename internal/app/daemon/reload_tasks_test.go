package daemon

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
)

// reloading is a supervised worker. The handler of a task of the type Slow runs until finish is closed.
type reloading struct {
	*testing.T
	*Supervisor
	db     *sql.DB
	finish chan struct{}
	stop   func()

	mu                                   sync.Mutex
	settings, softTimeout                string
	requests, running, most, disconnects int
}

func startReloading(t *testing.T, settings, softTimeout string) *reloading {
	t.Helper()
	r := &reloading{T: t, finish: make(chan struct{}), settings: settings, softTimeout: softTimeout}
	app := httptest.NewServer(r)
	t.Cleanup(app.Close)
	path := filepath.Join(t.TempDir(), "tasks.db")
	var err error
	r.db, err = sql.Open("sqlite", path+"?_txlock=immediate&_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)")
	r.must(err)
	t.Cleanup(func() { r.db.Close() })
	_, err = migrate.Up(t.Context(), r.db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Tasks})
	r.must(err)
	options := func() (Options, error) {
		return Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Config: load(t, fmt.Sprintf(`listen: 127.0.0.1:0
relay: {soft_timeout: %s}
sources: [{name: s, sqlite: {path: %q}}]
workers: [{url: %q, http: {allow: [127.0.0.1/32]}, %s}]`, r.softTimeout, path, app.URL, r.settings))}, nil
	}
	first, _ := options()
	r.Supervisor, err = NewSupervisor(t.Context(), first, options)
	r.must(err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.Supervisor.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	r.stop = func() { cancel(); running.Wait() }
	t.Cleanup(r.stop)
	return r
}

func (r *reloading) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	if req.Method != http.MethodPost {
		return
	}
	_, _ = io.Copy(io.Discard, req.Body) // the server then notices a disconnect
	r.update(func() { r.requests, r.running, r.most = r.requests+1, r.running+1, max(r.most, r.running+1) })
	defer r.update(func() { r.running-- })
	if req.Header.Get("Outrider-Type") == "Slow" {
		select {
		case <-r.finish:
		case <-req.Context().Done():
			r.update(func() { r.disconnects++ })
		}
	}
}

func (r *reloading) update(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *reloading) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *reloading) add(taskType string, n int) {
	for range n {
		_, err := r.db.Exec(`insert into outbox_tasks (task_type) values (?)`, taskType)
		r.must(err)
	}
}

func (r *reloading) awaitRunning(n int) {
	r.Helper()
	testkit.Until(r, fmt.Sprint(n, " running handlers"), func() (ok bool) {
		r.update(func() { ok = r.running >= n })
		return ok
	})
}

func (r *reloading) awaitRows(want int, where string) {
	r.Helper()
	testkit.Until(r, where, func() bool {
		var n int
		r.must(r.db.QueryRow(`select count(*) from outbox_tasks where ` + where).Scan(&n))
		return n == want
	})
}

func TestReloadInterruptsNoHandler(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after string }{
		"unchanged":    {"name: w, concurrency: 3", "name: w, concurrency: 3"},
		"renamed":      {"name: w, concurrency: 2", "name: v, concurrency: 3, types: [Slow, Quick]"},
		"prefetch":     {"name: w, concurrency: 3", "name: w, concurrency: 3, prefetch: 10"},
		"type's limit": {"name: w, concurrency: 3", "name: w, concurrency: 3, types: [{name: Slow, concurrency: 2}, Quick]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startReloading(t, c.before, "10ms")
			for n := 1; n <= 2; n++ { // each configuration keeps one handler
				r.add("Slow", 1)
				r.awaitRunning(n)
				r.settings = c.after
				r.must(r.Reload(t.Context()))
			}
			r.add("Quick", 50)
			r.awaitRows(50, `status = 'DONE'`) // in the free slot
			r.add("Slow", 3)
			r.awaitRunning(2)
			r.add("Quick", 1)
			if name == "type's limit" {
				r.awaitRows(51, `status = 'DONE'`)
			} else {
				r.awaitRunning(3)
			}
			close(r.finish)
			r.awaitRows(56, `status = 'DONE' and attempts = 1`)
			r.stop()
			r.update(func() {
				if r.requests != 56 || r.disconnects != 0 || r.most > 3 {
					t.Errorf("%d requests, %d disconnects, and %d handlers at once", r.requests, r.disconnects, r.most)
				}
			})
		})
	}
}

func TestStopAfterAReloadObeysTheShutdownWait(t *testing.T) {
	t.Parallel()
	r := startReloading(t, "name: w", "1h")
	r.add("Slow", 1)
	r.awaitRunning(1)
	replaced := r.Current()
	r.softTimeout = "10ms"
	r.must(r.Reload(t.Context()))
	testkit.Until(t, "the replaced daemon has left the endpoint", func() bool {
		replaced.endpoints.mu.Lock()
		defer replaced.endpoints.mu.Unlock()
		return replaced.endpoints.servers[[2]string{"the HTTP endpoint", "127.0.0.1:0"}].users == 1
	})
	r.stop()
	r.awaitRows(1, `status <> 'DONE' and attempts = 0`)
}
