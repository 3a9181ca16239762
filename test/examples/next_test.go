package examples

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/test/slowapi"
)

var installNext = installer("next")

const (
	nextCommand    = "node_modules/next/dist/bin/next"
	nextStandalone = `export default { output: "standalone" };`
	nextSignals    = "NEXT_MANUAL_SIG_HANDLE"
	nextSlots      = 4 // the example's concurrency
)

// copyNext returns a project that a test can build and change. Turbopack refuses a link to node_modules.
func copyNext(t *testing.T) string {
	t.Helper()
	d := &deployment{TB: t, dir: t.TempDir()}
	d.output("cp", "-RPl", filepath.Join(installNext(t), "node_modules"), ".")
	for _, name := range []string{"app", "lib", "instrumentation.ts", "package.json", "package-lock.json", "tsconfig.json"} {
		d.output("cp", "-R", filepath.Join(installNext(t), name), ".")
	}
	return d.dir
}

// nextApplication is examples/next with its database and its API.
type nextApplication struct {
	*deployment
	api       *slowapi.Provider
	temporary string
}

func deployNext(t *testing.T, dir string) nextApplication {
	t.Helper()
	a := nextApplication{deploy(t, dir, testdb.Postgres), slowapi.NewProvider(t), t.TempDir()}
	testdb.Script(t, a.db, "../../examples/next/schema.sql")
	a.env = append(a.env, "DATABASE_URL="+a.dsn, "TEST_DATABASE_URL="+a.dsn, "OUTRIDER_DB=", "OUTRIDER_BIN=", "API_URL="+a.api.URL(), "TMPDIR="+a.temporary,
		fmt.Sprint("RETRY_DELAY_MS=", slowapi.RetryDelay.Milliseconds()), "NEXT_TELEMETRY_DISABLED=1", "HOSTNAME=127.0.0.1")
	return a
}

// buildNext builds without a database, and returns the arguments that start the server. A config must select standalone output.
func buildNext(t *testing.T, dir, config string, flags ...string) []string {
	t.Helper()
	d := &deployment{TB: t, dir: dir, env: []string{"DATABASE_URL=", "NEXT_TELEMETRY_DISABLED=1"}}
	if config != "" {
		file := filepath.Join(dir, "next.config.mjs")
		d.must(os.WriteFile(file, []byte(config), 0o600))
		defer func() { d.must(os.Remove(file)) }()
	}
	d.output("node", append([]string{nextCommand, "build"}, flags...)...)
	if config == "" {
		return []string{nextCommand, "start", "--hostname", "127.0.0.1"}
	}
	// Outside the project, the server finds only what the build has copied.
	standalone := filepath.Join(t.TempDir(), "standalone")
	d.must(os.CopyFS(standalone, os.DirFS(filepath.Join(dir, ".next/standalone"))))
	return []string{filepath.Join(standalone, "server.js")}
}

// serve starts another instance, which receives the later requests. It returns when instrumentation.ts has run.
func (a nextApplication) serve(server []string, env ...string) process {
	port := fmt.Sprint(testdb.AssignedPort(a))
	a.address = "127.0.0.1:" + port
	a.env = append(append(a.env, env...), "PORT="+port)
	p := a.startApplication("node", server...)
	a.post(http.StatusNotFound, "/absent", "")
	return p
}

func (a nextApplication) add(site, _ string) { a.post(http.StatusNoContent, "/sites", site) }

func (a nextApplication) slowAPI(instances int) slowapi.Application {
	return slowapi.Application{DB: a.db, Completed: slowapi.InOutboxTasks, Slots: instances * nextSlots, Add: a.add, Status: func() string {
		launchers, err := filepath.Glob(a.temporary + "/outrider-*/outriderctl-*")
		if len(launchers) == 0 {
			a.Fatal("the application has no launcher: ", err)
		}
		return string(a.output(launchers[0], "status"))
	}}
}

// TestNext builds one project several times, so its subtests run in sequence. Each build checks the types.
func TestNext(t *testing.T) {
	t.Parallel()
	dir := copyNext(t)
	var webpackStandalone string
	for _, block := range doctest.Read(t, "docs/guides/node.md").Blocks("js") {
		if strings.Contains(block.Code, "standalone") {
			webpackStandalone = block.Code
		}
	}
	if webpackStandalone == "" {
		t.Fatal("node.md has no configuration for standalone output")
	}
	t.Run("own test", func(t *testing.T) {
		deployNext(t, dir).output("npm", "test")
	})
	t.Run("only enqueues", func(t *testing.T) {
		a, file := deployNext(t, dir), filepath.Join(dir, "instrumentation.ts")
		a.must(os.Rename(file, file+".unused"))
		defer func() { a.must(os.Rename(file+".unused", file)) }()
		a.output(os.Getenv("OUTRIDER_BIN"), "migrate", "up", "--set", "tasks", "--db", a.dsn)
		a.serve(buildNext(t, dir, ""))
		a.add("example", "")
		a.expect(1, "outbox_tasks where status = 'PENDING'")
	})
	for _, test := range []struct {
		name, config string
		flags        []string
	}{
		{name: "defaults"},
		{name: "standalone", config: nextStandalone},
		{name: "webpack", flags: []string{"--webpack"}},
		{name: "webpack standalone", flags: []string{"--webpack"}, config: webpackStandalone},
	} {
		t.Run(test.name, func(t *testing.T) {
			a, server := deployNext(t, dir), buildNext(t, dir, test.config, test.flags...)
			unadvised := a.serve(server, nextSignals+"=")
			a.add("example", "")
			a.await(1, slowapi.InOutboxTasks)
			a.terminate(unadvised)

			advised := a.serve(server, nextSignals+"=true")
			a.terminateDuringRequest(advised)
			if !strings.Contains(unadvised.output.String(), nextSignals) || strings.Contains(advised.output.String(), nextSignals) {
				t.Error("the client must warn exactly if the variable is missing")
			}
		})
	}
}

// terminateDuringRequest requires the response to a request that is still open when the server stops listening.
func (a nextApplication) terminateDuringRequest(p process) {
	tx, err := a.db.BeginTx(a.Context(), nil)
	a.must(err)
	_, err = tx.Exec("lock table websites")
	a.must(err)
	conn, err := net.Dial("tcp", a.address)
	a.must(err)
	defer conn.Close()
	fmt.Fprint(conn, "POST /sites HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 4\r\n\r\nlate")
	a.await(1, "pg_stat_activity where datname = current_database() and wait_event = 'relation'")
	a.must(p.Process.Signal(syscall.SIGTERM))
	testkit.Until(a, "the server stops listening", func() bool {
		other, err := net.Dial("tcp", a.address)
		return err != nil || other.Close() != nil
	})
	a.must(tx.Rollback())
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	a.must(err)
	if response.Body.Close(); response.StatusCode != http.StatusNoContent {
		a.Errorf("the open request got status %d", response.StatusCode)
	}
	a.expectExit(0, p)
}

func TestNextSlowAPI(t *testing.T) {
	testkit.FullOnly(t, "TestNext")
	testkit.Timed(t, "holds, and handlers that end within the default shutdown wait")
	t.Parallel()
	for name, config := range map[string]string{"start": "", "standalone": nextStandalone} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := copyNext(t)
			server := buildNext(t, dir, config)
			t.Run("outages", func(t *testing.T) {
				const instances = 2
				a := deployNext(t, dir)
				for range instances {
					defer a.terminate(a.serve(server, nextSignals+"=true"))
				}
				slowapi.RunOutages(t, a.api, a.slowAPI(instances))
			})
			t.Run("database", func(t *testing.T) { testNextWithoutItsDatabase(t, deployNext(t, dir), server) })
			t.Run("restarts", func(t *testing.T) {
				a := deployNext(t, dir)
				slowapi.RunRestarts(t, a.api, a.slowAPI(1), func() func() {
					p := a.serve(server, nextSignals+"=true")
					return func() { a.terminate(p) }
				})
			})
		})
	}
}

// testNextWithoutItsDatabase requires the server to recover or to exit, because Next.js would otherwise answer 500 forever.
func testNextWithoutItsDatabase(t *testing.T, a nextApplication, server []string) {
	t.Helper()
	dsn, err := url.Parse(a.dsn)
	a.must(err)
	proxy := faults.NewProxy(t, dsn.Host)
	proxy.SetDown(true)
	dsn.Host = proxy.Addr()
	p := a.serve(server, nextSignals+"=true", "DATABASE_URL="+dsn.String())
	proxy.SetDown(false)
	a.await(1, "pg_tables where tablename = 'outbox_samples'")
	a.add("late.example", "")
	a.await(1, slowapi.InOutboxTasks)
	a.terminate(p)

	dsn.Path = "/no_such_database"
	a.env = append(a.env, "DATABASE_URL="+dsn.String())
	p = a.start("node", server...)
	select {
	case <-p.exited:
	case <-time.After(testkit.Patience):
		t.Error("the server keeps running without a worker")
	}
}

func TestNextDevSlowAPI(t *testing.T) {
	testkit.FullOnly(t, "TestNext")
	t.Parallel()
	a := deployNext(t, copyNext(t))
	server := []string{nextCommand, "dev", "--hostname", "127.0.0.1"}
	children := func() int {
		return strings.Count(string(a.output("ps", "-Aww", "-o", "args")), a.dir+"/node_modules/@outrider-dev/cli-")
	}
	stop := func(p process) {
		a.terminate(p)
		testkit.Until(t, "the child ends", func() bool { return children() == 0 })
	}
	func() {
		defer stop(a.serve(server))
		a.add("first", "")
		a.await(1, slowapi.InOutboxTasks)

		// The change affects the route's transaction and the handler.
		file := filepath.Join(a.dir, "lib/websites.ts")
		code, err := os.ReadFile(file)
		a.must(err)
		changed := strings.NewReplacer("values ($1)", "values ($1 || '.new')", "set category = $1 where url = $2", "set category = 'new ' || $1 where url = $2 || '.new'")
		a.must(os.WriteFile(file, []byte(changed.Replace(string(code))), 0o600))
		sites := 1
		testkit.Until(t, "the route is reloaded", func() bool {
			sites++
			a.add(fmt.Sprint("site-", sites), "")
			return a.count("websites where url like '%.new'") > 0
		})
		a.await(sites, slowapi.InOutboxTasks)
		a.expect(0, "websites where category like 'new %'")
		if n := children(); n != 1 {
			t.Errorf("%d children run after a reload", n)
		}
	}()

	defer stop(a.serve(server))
	a.add("restarted", "")
	a.await(1, "websites where category = 'new about restarted'")
}
