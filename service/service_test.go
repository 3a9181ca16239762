package service_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/all"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
	"github.com/outrider-dev/outrider/tasksink"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func receive[T any](t *testing.T, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(testkit.Patience):
		t.Fatal("timed out")
	}
	return value
}

// newSQLite returns the URL of a new database, and the application's connection to it.
func newSQLite(t *testing.T) (string, *sql.DB) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "shop.db")
	db, err := sql.Open("sqlite", file+"?_pragma=busy_timeout(30000)&_txlock=immediate")
	check(t, err)
	t.Cleanup(func() { db.Close() })
	return "sqlite:" + file, db
}

func open(t *testing.T, c service.Config) *service.Service {
	t.Helper()
	if c.Logger == nil {
		c.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	if c.File == "" {
		c.YAML = []byte(patient.YAML(string(c.YAML)))
	}
	c.Drivers = []service.Driver{all.Driver{}}
	svc, err := service.New(t.Context(), c)
	check(t, err)
	t.Cleanup(func() { check(t, svc.Close()) })
	return svc
}

// run runs svc until stop is called or the test ends.
func run(t *testing.T, svc *service.Service) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := svc.Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return stop
}

func newEvent(eventType string) outrider.Event {
	return outrider.Event{AggregateType: "order", AggregateID: "1", Type: eventType, Payload: []byte("{}")}
}

func ignoreEvent(context.Context, sink.Message) error { return nil }
func ignoreTask(context.Context, *store.Task) error   { return nil }

var (
	anyDestination = []service.Destination{{Name: "index", Func: ignoreEvent}}
	anyTasks       = map[string]task.Type{"Mail": {Do: ignoreTask}}
	otherTasks     = map[string]task.Type{"Import": {Do: ignoreTask}}
)

func get(h http.Handler, path, token string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	if r.RemoteAddr = "127.0.0.1:1234"; token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	h.ServeHTTP(w, r)
	return w
}

type closeCounter struct {
	sink.Sink
	closed atomic.Int32
}

func (c *closeCounter) Close(context.Context) error {
	c.closed.Add(1)
	return nil
}

func TestEachKindOfDestinationReceivesEventsEnqueuedBeforeRun(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	arrived := make(chan string, 10)
	report := func(_ context.Context, m sink.Message) error {
		arrived <- m.Type + " to " + m.To
		return nil
	}
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			arrived <- r.URL.Path
		}
	}))
	t.Cleanup(webhook.Close)
	inner, err := tasksink.New(tasksink.Config{Do: report})
	check(t, err)
	own, token := &closeCounter{Sink: inner}, access.NewToken()
	svc := open(t, service.Config{Database: url, AdminToken: token, Destinations: []service.Destination{
		{Name: "func", Func: report, Match: "type:Placed"},
		{Name: "sink", Sink: own, Match: "type:Paid", To: "{aggregate_type}-events"},
		{Name: "url", URL: webhook.URL + "/{type}", Match: "type:Shipped"},
	}})
	check(t, svc.Outbox().Add(t.Context(), outrider.WithoutTransaction(db), newEvent("Placed"), newEvent("Paid"), newEvent("Shipped")))
	stop := run(t, svc)
	want := map[string]bool{"Placed to ": true, "Paid to order-events": true, "/Shipped": true}
	for len(want) > 0 {
		got := receive(t, arrived)
		if !want[got] {
			t.Fatalf("received %q, want one of %v", got, want)
		}
		delete(want, got)
	}
	if w := get(svc.Handler(), "/api/v1/doctor", token); w.Code != http.StatusOK || strings.Contains(w.Body.String(), "destination-unavailable") {
		t.Errorf("doctor: %d %s", w.Code, w.Body)
	}
	if w := get(must(svc.HealthHandler()), "/metrics", ""); !strings.Contains(w.Body.String(), `destination="func"`) {
		t.Errorf("metrics: %d %s", w.Code, w.Body)
	}
	if stop(); own.closed.Load() > 0 {
		t.Error("the service closed the caller's sink")
	}
	if err := svc.Run(t.Context()); err == nil {
		t.Error("a second Run succeeded")
	}
}

func TestFileConfiguresGoDestinationsAndWorkers(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	file := filepath.Join(filepath.Dir(strings.TrimPrefix(url, "sqlite:")), "outrider.yaml")
	check(t, os.WriteFile(file, []byte(patient.YAML(`
sources: [{name: shop, sqlite: {path: shop.db}}]
destinations: [{name: index, to: live, dead_letter: dead, retry: {max_attempts: 1}}]
workers: [{name: tasks, retry_delay: 10ms, poll: 10ms}]
`)), 0o600))
	letters, attempts := make(chan string, 1), make(chan int, 2)
	svc := open(t, service.Config{
		File: file,
		Destinations: []service.Destination{{Name: "index", Func: func(_ context.Context, m sink.Message) error {
			if m.To == "live" {
				return errors.New("unusable")
			}
			letters <- m.To
			return nil
		}}},
		Tasks: map[string]task.Type{service.AnyTask: {Do: func(_ context.Context, t *store.Task) error {
			if attempts <- t.Attempts; t.Attempts == 1 {
				return errors.New("again")
			}
			return nil
		}}},
	})
	run(t, svc)
	check(t, svc.Outbox().Add(t.Context(), outrider.WithoutTransaction(db), newEvent("Placed")))
	_, err := svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Mail"})
	check(t, err)
	if got := fmt.Sprint(receive(t, letters), receive(t, attempts), receive(t, attempts)); got != "dead1 2" {
		t.Errorf("got the target and attempts %q", got)
	}
}

func TestInterruptedTaskUsesNoAttempt(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	started := make(chan struct{})
	svc := open(t, service.Config{Database: url, YAML: []byte("relay: {soft_timeout: 1ms}"), Worker: service.Worker{Timeout: time.Hour},
		Tasks: map[string]task.Type{"Slow": {MaxAttempts: 1, Do: func(ctx context.Context, _ *store.Task) error {
			close(started)
			<-ctx.Done()
			return ctx.Err()
		}}}})
	_, err := svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Slow"})
	check(t, err)
	stop := run(t, svc)
	receive(t, started)
	stop()
	var state string
	check(t, db.QueryRow(`select status || ' ' || attempts from outbox_tasks`).Scan(&state))
	if state != "PENDING 0" {
		t.Errorf("the task's status and attempts are %s", state)
	}
}

func TestHandlerRequiresAuthentication(t *testing.T) {
	t.Parallel()
	token := access.NewToken()
	viewer := func(*http.Request) (access.Principal, bool) {
		return access.Principal{Name: "kim", Role: access.Viewer}, true
	}
	for name, c := range map[string]struct {
		service.Config
		token string
		want  int
	}{
		"default":       {service.Config{}, token, http.StatusForbidden},
		"empty block":   {service.Config{YAML: []byte("admin: {}")}, "", http.StatusForbidden},
		"no token":      {service.Config{AdminToken: token}, "", http.StatusUnauthorized},
		"token":         {service.Config{AdminToken: token}, token, http.StatusOK},
		"token in file": {service.Config{YAML: fmt.Appendf(nil, "admin: {tokens: [{name: kim, hash: %q}]}", access.HashToken(token))}, token, http.StatusOK},
		"application":   {service.Config{Access: access.Config{Authenticate: viewer}}, "", http.StatusOK},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.Database, _ = newSQLite(t)
			c.Destinations, c.Prefix = anyDestination, "/outbox"
			if w := get(open(t, c.Config).Handler(), "/outbox/api/v1/status", c.token); w.Code != c.want {
				t.Errorf("got %d, want %d: %s", w.Code, c.want, w.Body)
			}
		})
	}
}

func TestSkipMigrations(t *testing.T) {
	t.Parallel()
	_, err := service.New(t.Context(), service.Config{Database: testdb.Postgres(t), Tasks: anyTasks, SkipMigrations: true})
	if !errors.Is(err, migrate.ErrMissing) || !strings.Contains(err.Error()+outrider.Hint(err), "migrate up") {
		t.Errorf("got %v (%s)", err, outrider.Hint(err))
	}
}

func TestSecretsAreNotLogged(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	const password = "s3cret-password"
	lines, logged := io.Pipe()
	defer lines.Close()
	svc, err := service.New(t.Context(), service.Config{
		Drivers:  []service.Driver{all.Driver{}},
		Database: url, Logger: slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelError})),
		YAML:  []byte(patient.YAML("admin: {oidc: {issuer: 'https://id.invalid', client_id: a, client_secret: " + password + ", redirect_url: 'https://shop.invalid/login/callback'}, grants: [{user: kim}]}")),
		Tasks: map[string]task.Type{"Mail": {Do: func(context.Context, *store.Task) error { return task.Reject(errors.New("refused " + password)) }}},
	})
	check(t, err)
	_, err = svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Mail"})
	check(t, err)
	run(t, svc)
	line := make([]byte, 4096)
	n, err := lines.Read(line)
	check(t, err)
	if got := string(line[:n]); !strings.Contains(got, "refused") || strings.Contains(got, password) {
		t.Errorf("logged %s", got)
	}
}

func TestInvalidConfigurationCreatesNothing(t *testing.T) {
	t.Parallel()
	to := func(d service.Destination) []service.Destination { return []service.Destination{d} }
	for want, c := range map[string]service.Config{
		"both empty":                     {},
		"exactly one of Func":            {Destinations: to(service.Destination{Name: "a", Func: ignoreEvent, URL: "log:"})},
		"nil pointer":                    {Destinations: to(service.Destination{Name: "a", Sink: (*tasksink.Sink)(nil)})},
		"invalid Match":                  {Destinations: to(service.Destination{Name: "a", Func: ignoreEvent, Match: "colour:red"})},
		"unsupported scheme":             {Destinations: to(service.Destination{Name: "a", URL: "smtp://user:hunter2@host/a"})},
		"service.Config: destinations":   {Destinations: to(service.Destination{Func: ignoreEvent})},
		"is used twice":                  {Destinations: append(anyDestination, anyDestination...)},
		"Do is nil":                      {Tasks: map[string]task.Type{"Mail": {}}},
		"the only entry":                 {Tasks: map[string]task.Type{"Mail": {Do: ignoreTask}, service.AnyTask: {Do: ignoreTask}}},
		"workers[0].concurrency":         {Tasks: anyTasks, Worker: service.Worker{Concurrency: -1}},
		"workers[0].shared_concurrency":  {Tasks: anyTasks, Worker: service.Worker{SharedConcurrency: -1}},
		"workers[0].cost.rate":           {Tasks: anyTasks, Worker: service.Worker{Cost: task.Cost{Estimate: 1}}},
		"workers[0].cost.estimate":       {Tasks: anyTasks, Worker: service.Worker{Cost: task.Cost{Rate: 1}}},
		"workers[0].types[0].cost":       {Tasks: map[string]task.Type{"A": {Do: func(context.Context, *store.Task) error { return nil }, CostEstimate: new(1.0)}}},
		"workers[0].types[0].group_rate": {Tasks: map[string]task.Type{"A": {Do: func(context.Context, *store.Task) error { return nil }, GroupRate: -1}}},
		"workers[0].prefetch":            {Tasks: anyTasks, Worker: service.Worker{Prefetch: 1, Every: time.Second}},
		"workers[0].instance_rate":       {Tasks: anyTasks, Worker: service.Worker{Rate: -1}},
		"cannot be combined with Config": {Tasks: anyTasks, Workers: []service.Worker{{Name: "a", Tasks: otherTasks}}},
		"Config.Worker.Tasks is set":     {Tasks: anyTasks, Worker: service.Worker{Tasks: otherTasks}},
		"Config.Worker requires":         {Destinations: anyDestination, Worker: service.Worker{Concurrency: 2}},
		"Workers[1].Tasks is empty":      {Workers: []service.Worker{{Tasks: anyTasks}, {Name: "b"}}},
		`are both named "tasks"`:         {Workers: []service.Worker{{Tasks: anyTasks}, {Name: "tasks", Tasks: otherTasks}}},
		`already listed by worker "a"`:   {Workers: []service.Worker{{Name: "a", Tasks: anyTasks}, {Name: "b", Tasks: anyTasks}}},
		"has several workers":            {Workers: []service.Worker{{Name: "a", Tasks: anyTasks}, {Tasks: map[string]task.Type{service.AnyTask: {Do: ignoreTask}}}}},
		"workers[0].name":                {Workers: []service.Worker{{Name: "*", Tasks: anyTasks}}},
		"at least 1s":                    {Tasks: anyTasks, Retention: 7},
		"InboxRetention is":              {InboxRetention: 7},
		"has a mysql block":              {Tasks: anyTasks, YAML: []byte("sources: [{mysql: {}}]")},
		"except for one source":          {Tasks: anyTasks, YAML: []byte("sources: [{name: a}, {name: b}]")},
		"published: cannot be":           {Destinations: anyDestination, Retention: time.Hour, YAML: []byte("sources: [{retention: {published: 9d}}]")},
		"sla.max_age: is 5ns":            {Destinations: to(service.Destination{Name: "a", Func: ignoreEvent, SLA: 5})},
		"fewer than 16":                  {Tasks: anyTasks, AdminToken: "admin"},
		"Schema requires PostgreSQL":     {Tasks: anyTasks, Schema: "outbox"},
		"YAML:1: sources: cannot be":     {Tasks: anyTasks, YAML: []byte("sources: [{name: a, sqlite: {path: a.db}}]")},
		"url: cannot be combined":        {Tasks: anyTasks, YAML: []byte("workers: [{name: tasks, url: 'https://shop.invalid/'}]")},
		"http: cannot be combined":       {Tasks: anyTasks, YAML: []byte("workers: [{name: tasks, http: {success: [200]}}]")},
		`"Print" has no handler`:         {Tasks: anyTasks, YAML: []byte("workers: [{name: tasks, types: [Print]}]")},
		"log: cannot be combined":        {Destinations: anyDestination, YAML: []byte("destinations: [{name: index, log: {}}]")},
		"requires one of these keys":     {Destinations: anyDestination, YAML: []byte("destinations: [{name: indx}]")},
		"admin.hosts: cannot be":         {Tasks: anyTasks, AdminToken: access.NewToken(), YAML: []byte("admin: {hosts: [shop]}")},
	} {
		dir := t.TempDir()
		c.Database, c.Drivers = "sqlite:"+filepath.Join(dir, "shop.db"), []service.Driver{all.Driver{}}
		if _, err := service.New(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, want)
		}
		if files, _ := os.ReadDir(dir); len(files) > 0 {
			t.Errorf("%s: the database was created", want)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
