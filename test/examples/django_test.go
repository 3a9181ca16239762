package examples

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/test/slowapi"
)

const (
	djangoPython = ".venv/bin/python"
	djangoSlots  = 4
)

var installDjango = installer("django")

// django is the example with a migrated database and a running web server.
type django struct {
	*deployment
	temporary string // has the launcher
}

func deployDjango(t *testing.T, apiURL string) django {
	t.Helper()
	d := django{deploy(t, installDjango(t), testdb.Postgres), t.TempDir()}
	dsn, err := url.Parse(d.dsn)
	d.must(err)
	password, _ := dsn.User.Password()
	d.env = append(d.env, "OUTRIDER_DB=", "OUTRIDER_BIN=", "TMPDIR="+d.temporary, "API_URL="+apiURL, "PGHOST="+dsn.Hostname(),
		"PGPORT="+dsn.Port(), "PGUSER="+dsn.User.Username(), "PGPASSWORD="+password, "PGDATABASE="+dsn.Path[1:])
	d.output(djangoPython, "manage.py", "migrate")
	d.startApplication(djangoPython, "manage.py", "runserver", "--noreload", d.address)
	return d
}

func (d django) add(site, _ string) { d.post(http.StatusAccepted, "/sites/"+site, "") }

// children returns the launcher's file of each running child.
func (d django) children() []string {
	files, err := filepath.Glob(d.temporary + "/outrider-*/*.json")
	d.must(err)
	return files
}

func (d django) startWorker() (terminate func()) {
	before := len(d.children())
	worker := d.start(djangoPython, "manage.py", "worker")
	testkit.Until(d, "the worker's child", func() bool { return len(d.children()) > before })
	return func() {
		if d.terminate(worker); !worker.ProcessState.Success() {
			d.Error("the worker has failed")
		}
	}
}

func (d django) application() slowapi.Application {
	return slowapi.Application{
		DB: d.db, Completed: slowapi.InOutboxTasks, Slots: djangoSlots, Add: d.add,
		Status: func() string { return string(d.output(".venv/bin/outrider", "status", "--db", d.dsn)) },
	}
}

func TestGuideShowsTheDjangoExample(t *testing.T) {
	t.Parallel()
	shown := 0
	for _, block := range doctest.Read(t, "docs/guides/python.md").Blocks("python") {
		first, code, _ := strings.Cut(block.Code, "\n")
		if file, ok := strings.CutPrefix(first, "# websites/"); ok {
			shown++
			if !strings.Contains(doctest.Read(t, "examples/django/websites/"+file).Text, code) {
				t.Errorf("the guide's code is not part of %s", file)
			}
		}
	}
	if shown == 0 {
		t.Error("the guide shows no file of the example")
	}
}

// TestDjangoOwnTests also requires them to leave a waiting task of the development database alone.
func TestDjangoOwnTests(t *testing.T) {
	testkit.FullOnly(t, "clients/python/tests/test_databases.py")
	t.Parallel()
	d := deployDjango(t, "")
	d.add("development.example", "")
	d.output(djangoPython, "manage.py", "test", "--noinput")
	d.expect(1, "outbox_tasks where status = 'PENDING' and attempts = 0")
	d.expect(0, "pg_database where datname = 'test_' || current_database()")
}

func TestDjangoSlowAPI(t *testing.T) {
	testkit.FullOnly(t, "TestEmbeddedSlowAPI")
	testkit.Timed(t, "holds")
	t.Parallel()
	t.Run("outages", func(t *testing.T) {
		t.Parallel()
		api := slowapi.NewProvider(t)
		d := deployDjango(t, api.URL())
		defer d.startWorker()()
		slowapi.RunOutages(t, api, d.application())
	})
	t.Run("restarts", func(t *testing.T) {
		t.Parallel()
		api := slowapi.NewProvider(t)
		d := deployDjango(t, api.URL())
		slowapi.RunRestarts(t, api, d.application(), d.startWorker)
	})
	t.Run("reload", testDjangoReload)
}

// testDjangoReload changes a file during a call, whose answer comes later than an exit that would not wait for it.
func testDjangoReload(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	answer := make(chan struct{})
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		calls.Add(1)
		select {
		case <-answer:
			fmt.Fprint(w, "news")
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(api.Close)
	d := deployDjango(t, api.URL)
	log := filepath.Join(t.TempDir(), "log")
	reloader := d.start("sh", "-c", `exec "$0" manage.py worker --reload 2>"$1"`, djangoPython, log)
	defer d.terminate(reloader)
	d.add("before.example", "")
	testkit.Until(t, "a call", func() bool { return calls.Load() == 1 })
	old := d.children()[0]
	testkit.Until(t, "the reload", func() bool {
		text, err := os.ReadFile(log)
		d.must(errors.Join(err, os.Chtimes(filepath.Join(d.dir, "websites/tasks.py"), time.Time{}, time.Now())))
		return strings.Contains(string(text), "changed, reloading")
	})
	time.AfterFunc(3*time.Second, func() { close(answer) })
	testkit.Until(t, "only a new child", func() bool { now := d.children(); return len(now) == 1 && now[0] != old })
	d.add("after.example", "")
	d.await(2, "outbox_tasks where status = 'DONE'")
	d.expect(2, slowapi.InOutboxTasks)
	if n := calls.Load(); n != 2 {
		t.Errorf("two tasks have made %d calls", n)
	}
}
