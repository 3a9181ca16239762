package examples

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/test/slowapi"
)

// project is a new Python or Node.js project that has installed the packages, and uses embedded mode.
type project struct {
	install          func(testing.TB) string
	guide, language  string
	extension        string
	command          string // starts the web application NAME
	statusOfEnqueued int    // in the guide's program
}

var (
	fastAPI = project{installer("fastapi"), "python", "python", ".py", ".venv/bin/uvicorn NAME:app --port PORT", http.StatusOK}
	express = project{installer("express"), "node", "js", ".mjs", "node NAME.mjs", http.StatusNoContent}
)

func (p project) deploy(t testing.TB) *deployment {
	t.Helper()
	return p.deployOn(t, testdb.Postgres)
}

// deployOn leaves the client only the binary of its package.
func (p project) deployOn(t testing.TB, database func(testing.TB) string) *deployment {
	t.Helper()
	d := deploy(t, p.install(t), database)
	d.env = append(d.env, "DATABASE_URL="+d.dsn, "OUTRIDER_DB=", "OUTRIDER_BIN=", "WEBHOOK_SECRET=", "PYTHONUNBUFFERED=1", "TMPDIR="+t.TempDir())
	return d
}

// start starts another instance of an application, which receives the deployment's later requests.
func (p project) start(d *deployment, name string, env ...string) process {
	port := fmt.Sprint(testdb.AssignedPort(d))
	d.address = "127.0.0.1:" + port
	d.env = append(append(d.env, env...), "PORT="+port)
	command := strings.Fields(strings.NewReplacer("NAME", name, "PORT", port).Replace(p.command))
	return d.startApplication(command[0], command[1:]...)
}

func (d *deployment) terminate(p process) {
	d.must(p.Process.Signal(syscall.SIGTERM))
	select {
	case <-p.exited:
	case <-time.After(testkit.Patience):
		d.Fatal("the application has not exited after SIGTERM")
	}
}

func inEachProject(t *testing.T, test func(*testing.T, project, *deployment)) {
	t.Helper()
	t.Parallel()
	for _, p := range []project{fastAPI, express} {
		t.Run(p.guide, func(t *testing.T) {
			t.Parallel()
			test(t, p, p.deploy(t))
		})
	}
}

func (p project) firstProgram(t *testing.T) string {
	t.Helper()
	return doctest.Read(t, "docs/guides/"+p.guide+".md").Blocks(p.language)[0].Code
}

func TestFirstProgramsAreShort(t *testing.T) {
	t.Parallel()
	for _, p := range []project{fastAPI, express} {
		if n := len(regexp.MustCompile(`\S.*`).FindAllString(p.firstProgram(t), -1)); n > 25 {
			t.Errorf("the first program of %s.md has %d non-blank lines", p.guide, n)
		}
	}
}

const (
	rollingRestarts = 5
	tasksPerRestart = 100
	restartedTasks  = rollingRestarts * tasksPerRestart

	createWebsites = "create table websites (url text primary key, category text)"
)

func TestEmbeddedFirstProgram(t *testing.T) {
	inEachProject(t, func(t *testing.T, p project, d *deployment) {
		d.must(os.WriteFile(filepath.Join(d.dir, "app"+p.extension), []byte(p.firstProgram(t)), 0o600))
		instances := []process{p.start(d, "app")}
		for n := range rollingRestarts {
			instances = append(instances, p.start(d, "app"))
			for i := range tasksPerRestart {
				d.post(p.statusOfEnqueued, fmt.Sprintf("/sites/%d.example", n*tasksPerRestart+i), "")
			}
			d.terminate(instances[n])
		}
		d.await(restartedTasks, slowapi.InOutboxTasks)
		d.terminate(instances[rollingRestarts])

		runs := map[string]int{}
		for _, instance := range instances {
			for _, line := range regexp.MustCompile(`classified \d+\.example`).FindAllString(instance.output.String(), -1) {
				runs[line]++
			}
		}
		d.expectOneRunEach(restartedTasks, runs)
	})
}

// TestEmbeddedRollingRestarts stops instances whose handlers are running. The guides' handlers end too soon for that.
func TestEmbeddedRollingRestarts(t *testing.T) {
	testkit.Timed(t, "handlers that end within the default shutdown wait")
	inEachProject(t, func(t *testing.T, p project, d *deployment) {
		api := newSlowClassifier(200 * time.Millisecond)
		server := httptest.NewServer(api)
		t.Cleanup(server.Close)
		d.exec(createWebsites)
		start := func(n int) process { return p.start(d, "websites", fmt.Sprintf("API_URL=%s/%d", server.URL, n)) }
		current := start(0)
		for n := range rollingRestarts {
			next := start(n + 1)
			// One statement leaves a backlog for both instances, however slow the machine is.
			d.exec(fmt.Sprintf(`with added as (insert into websites (url) select '%d-' || i from generate_series(1, %d) i returning url)
				insert into outbox_tasks (task_type, payload) select 'Classify', json_build_object('site', url)::text::bytea from added`, n, tasksPerRestart))
			testkit.Until(t, "the old instance runs a handler", func() bool { return api.calledBy(fmt.Sprint(n)) })
			d.terminate(current)
			current = next
		}
		close(api.hurry)
		d.await(restartedTasks, slowapi.InOutboxTasks)
		d.terminate(current)
		server.Close()
		d.expect(restartedTasks, "websites where category = 'news'")
		d.expectOneRunEach(restartedTasks, api.calls)
	})
}

func TestEmbeddedSlowAPI(t *testing.T) {
	testkit.Timed(t, "holds")
	inEachProject(t, func(t *testing.T, p project, d *deployment) {
		const instances, slots = 2, 4
		api, temporary := slowapi.NewProvider(t), t.TempDir()
		d.exec(createWebsites)
		d.must(os.WriteFile(d.config, fmt.Appendf(nil, "workers: [{name: tasks, retry_delay: %s}]", slowapi.RetryDelay), 0o600))
		for range instances {
			defer d.terminate(p.start(d, "websites", "API_URL="+api.URL(), "CONFIG="+d.config, "TMPDIR="+temporary))
		}
		launchers, err := filepath.Glob(temporary + "/outrider-*/outriderctl-*")
		if len(launchers) == 0 {
			t.Fatal("the application has no launcher: ", err)
		}
		slowapi.Run(t, api, slowapi.Application{
			DB: d.db, Completed: slowapi.InOutboxTasks, Slots: instances * slots,
			Add:    func(site, customer string) { d.post(http.StatusOK, "/sites/"+site+"/"+customer, "") },
			Status: func() string { return string(d.output(launchers[0], "status")) },
		})
	})
}
