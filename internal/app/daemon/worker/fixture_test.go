package worker_test

import (
	"context"
	"database/sql"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

const signingKey = "the key that signs test requests"

// queue is a SQLite database with outbox_tasks.
type queue struct {
	*testing.T
	db    *sql.DB
	table *rowstore.Store
	// configure, if set, changes what start passes to the pool.
	configure func(*worker.Config)
	// declares is set if the endpoint expects the probe for schedules. Most take every request for a task.
	declares bool
}

func newQueue(t *testing.T, types ...string) queue {
	t.Helper()
	q, path := queue{T: t}, filepath.Join(t.TempDir(), "tasks.db")
	var err error
	q.db, err = sql.Open("sqlite", path+"?_txlock=immediate&_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)")
	q.must(err)
	t.Cleanup(func() { q.db.Close() })
	_, err = migrate.Up(t.Context(), q.db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Tasks})
	q.must(err)
	q.table, err = sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: path}, rowstore.OutboxTasks)
	q.must(err)
	t.Cleanup(func() { q.table.Close() })
	q.add(types...)
	return q
}

func (q queue) must(err error) {
	q.Helper()
	if err != nil {
		q.Fatal(err)
	}
}

func (q queue) add(types ...string) {
	for _, name := range types {
		_, err := q.db.Exec(`insert into outbox_tasks (task_type, headers) values (?, '{"Idempotency-Key":"from the task"}')`, name)
		q.must(err)
	}
}

func (q queue) serve(handler http.HandlerFunc) (url string) {
	server := httptest.NewServer(handler)
	q.Cleanup(server.Close)
	return server.URL
}

// start runs a worker for each of the settings. They are named w0, w1 and so on.
func (q queue) start(url string, settings ...string) (pool *worker.Pool, stop func()) {
	text := "relay: {soft_timeout: 10ms}\nsources: [{name: s, sqlite: {path: x}}]\nworkers:\n"
	for i, s := range settings {
		text += fmt.Sprintf("- {name: w%d, url: %q, http: {allow: [127.0.0.1/32]}, poll: 20ms, %s}\n", i, url, s)
	}
	file, err := config.Parse("f", []byte(patient.YAML(text)), os.LookupEnv)
	q.must(err)
	c := worker.Config{Relay: file.Relay, Logger: slog.New(slog.NewTextHandler(q.Output(), nil)), Ended: func(string, *store.Task, store.Outcome, time.Duration) {}}
	for _, w := range file.Workers {
		w.EndpointSchedules = w.EndpointSchedules && q.declares
		client, err := httpsink.NewTaskSink(httpsink.TaskConfig{Config: httpsink.Config{
			URLs: route.Rules{{To: w.URL}}, Secrets: []string{"whsec_" + base64.StdEncoding.EncodeToString([]byte(signingKey))},
			Timeout: w.Timeout, Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}})
		q.must(err)
		c.Endpoints = append(c.Endpoints, worker.Endpoint{Worker: w, Sink: client, Transport: client, DeclaredSchedules: client.Schedules})
	}
	if q.configure != nil {
		q.configure(&c)
	}
	pool, err = worker.New(q.Context(), q.table, c)
	q.must(err)
	ctx, cancel := context.WithCancel(q.Context())
	var running sync.WaitGroup
	running.Go(func() { pool.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	q.Cleanup(stop)
	return pool, stop
}

// await waits until the given number of tasks match a condition.
func (q queue) await(want int, where string) {
	q.Helper()
	testkit.Until(q, where, func() bool {
		var n int
		q.must(q.db.QueryRow(`select count(*) from outbox_tasks where ` + where).Scan(&n))
		return n == want
	})
}
