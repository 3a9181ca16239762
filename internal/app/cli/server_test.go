package cli

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/setup"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/ops"
)

const consoleAnnouncement = `msg="serving the console" url=(\S+)`

// startServer runs a command until the test ends, and returns its console's address.
func startServer(t *testing.T, args ...string) string {
	t.Helper()
	p := start(t, args...)
	t.Cleanup(func() { _ = p.cmd.Wait() }) // killed by the test's context
	return p.wait(t, consoleAnnouncement)
}

// adminConfig returns a configuration of a migrated database, with the given admin settings.
func adminConfig(t *testing.T, failures int, settings string) (dsn, text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "shop.db")
	massFailure(t, "sqlite:"+path, failures)
	relayOver(t, "sqlite:"+path, refusing, false, func(_, _ *memsink.Sink) bool {
		counts := failed(t, "sqlite:"+path)
		return counts["orders"]+counts["audit"] == 2*int64(failures)
	})
	mustRun(t, "migrate", "up", "--set", "ops", "--db", "sqlite:"+path)
	return "sqlite:" + path, fmt.Sprintf(`listen: off
sources: [{name: shop, sqlite: {path: %q}}]
destinations: [{name: orders, log: {}}]
admin: {listen: "127.0.0.1:0", %s}
`, path, settings)
}

func adminToken(t *testing.T) (credential setup.CredentialView, settings string) {
	t.Helper()
	runInto(t, &credential, "access", "token", "oncall")
	setenv(t, "OUTRIDER_TOKEN", credential.Token)
	return credential, fmt.Sprintf("tokens: [{name: oncall, role: admin, hash: %q}]", credential.Hash)
}

func TestServer(t *testing.T) {
	t.Parallel()
	credential, settings := adminToken(t)
	dsn, text := adminConfig(t, 5, settings+", prefix: /outbox")
	console := start(t, "console", "-c", writeConfig(t, text))
	server := console.wait(t, consoleAnnouncement)
	setenv(t, "OUTRIDER_SERVER", server)

	for _, command := range []string{"list", "list --state failed --limit 2", "list --where key:key-1", "show 1", "failures"} {
		args := strings.Fields(command)
		local := strings.ReplaceAll(mustRun(t, append(args, "--db", dsn)...), " --db "+dsn, "")
		if remote := mustRun(t, args...); withoutAges(remote) != withoutAges(local) {
			t.Errorf("%s through the server:\n%s\ndirectly:\n%s", command, remote, local)
		}
	}
	var preview ops.Preview
	runInto(t, &preview, "discard", "--where", "id:3", "--dry-run")
	for _, step := range [][2]string{
		{"status", "orders"}, {"explain 1", "FAILED"}, {"trace 1", "enqueued"}, {"top --once", "orders"}, {"access whoami", "oncall"},
		{"retry 1", "due now"}, {"skip 2", "discarded"}, {"discard --reason test --token " + preview.Token, "done"},
		{"retry --all --yes", "due now"}, {"pause orders --reason test", "paused"}, {"resume orders", "orders"},
		{"ops list", "oncall"}, {"audit list", "oncall"}, {"cleanup pause", "oncall"}, {"cleanup history", "paused"},
	} {
		if out := mustRun(t, strings.Fields(step[0])...); !strings.Contains(out, step[1]) {
			t.Errorf("%s: want %q in:\n%s", step[0], step[1], out)
		}
	}
	wantFailure(t, exitFailed, `event "99" not found`, "show", "99")
	wantFailure(t, exitFailed, `source "other" not found`, "show", "1", "--source", "other")
	wantFailure(t, exitFailed, "task table not found", "list", "--tasks")
	wantFailure(t, exitUsage, "exactly one", "list", "--server", server, "--db", dsn)
	wantFailure(t, exitUsage, "requires a database connection", "migrate", "up", "--server", server)
	setenv(t, "OUTRIDER_TOKEN", "")
	wantFailure(t, exitFailed, "OUTRIDER_TOKEN", "status")
	mustRun(t, "status", "--token-file", writeVerbatim(t, "\uFEFF"+credential.Token+"\r\n"))

	console.signal(t, syscall.SIGTERM)
	if code := console.end(t); code != exitOK || strings.Contains(console.said(), credential.Token) {
		t.Errorf("exit %d:\n%s", code, console.said())
	}
}

func TestServerReload(t *testing.T) {
	t.Parallel()
	_, settings := adminToken(t)
	_, text := adminConfig(t, 1, settings)
	file := writeConfig(t, text)
	setenv(t, "OUTRIDER_SERVER", startServer(t, "run", "-c", file))
	setRole := func(role string) {
		if err := os.WriteFile(file, []byte(patient.YAML(strings.Replace(text, "role: admin", "role: "+role, 1))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setRole("owner")
	wantFailure(t, exitFailed, "admin.tokens[0].role", "reload")
	setRole("viewer")
	mustRun(t, "reload")
	wantFailure(t, 4, "requires the admin role", "reload")
	if out := mustRun(t, "audit", "list"); strings.Count(out, "config.reload") != 2 {
		t.Errorf("want two reloads in:\n%s", out)
	}
}

func TestConsoleTLS(t *testing.T) {
	t.Parallel()
	authority := testtls.NewAuthority(t)
	cert, key := authority.Issue("localhost")
	_, text := adminConfig(t, 1, fmt.Sprintf("tls: {cert_file: %q, key_file: %q}", cert, key))
	server := startServer(t, "console", "-c", writeConfig(t, text))
	mustRun(t, "status", "--server", server)
	wantFailure(t, exitFailed, "certificate", "status", "--server", server, "--token-file", writeVerbatim(t, "token"))

	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(authority.File); err != nil || !roots.AppendCertsFromPEM(pem) {
		t.Fatal("cannot load the CA:", err)
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	resp, err := client.Get(server + "/api/v1/status")
	if err != nil || resp.StatusCode != http.StatusUnauthorized {
		t.Fatal(resp, err)
	}
	resp.Body.Close()
}

func TestConsoleOutage(t *testing.T) {
	t.Parallel()
	dsn, err := url.Parse(testdb.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	mustRun(t, "migrate", "up", "--db", dsn.String())
	proxy := faults.NewProxy(t, dsn.Host)
	dsn.Host = proxy.Addr()
	proxy.SetDown(true)
	server := startServer(t, "console", "--db", dsn.String(), "--listen", "127.0.0.1:0")
	for _, want := range []int{503, 200, 503, 200} {
		proxy.SetDown(want == 503)
		testkit.Until(t, fmt.Sprint("status ", want), func() bool {
			status, _ := get(t, server+"/api/v1/events")
			return status == want
		})
	}
}

func TestConsoleOfADatabaseWithOnlyTasks(t *testing.T) {
	t.Parallel()
	for name, database := range map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dsn := database(t)
			var output strings.Builder
			code := runCommand(t.Context(), t, []string{"console", "--db", dsn, "--listen", "127.0.0.1:0"}, strings.NewReader(""), &output, &output)
			if code == 0 || !strings.Contains(output.String(), "has not been migrated") {
				t.Errorf("without tables, exit code %d: %s", code, &output)
			}
			mustRun(t, "migrate", "up", "--set", "tasks,ops", "--db", dsn)
			wantFailure(t, exitFailed, "add --tasks", "retry", "17", "--db", dsn)
			server := startServer(t, "console", "--db", dsn, "--listen", "127.0.0.1:0")
			for _, path := range []string{"/", "/failures", "/doctor", "/operations", "/relays", "/tasks"} {
				if status, page := get(t, server+path); status != 200 || strings.Contains(page, "migrate up") || strings.Contains(strings.ToLower(page), "start a relay") {
					t.Errorf("%s: status %d:\n%s", path, status, page)
				}
			}
			if _, page := get(t, server+"/"); !strings.Contains(page, "no worker has started yet") {
				t.Errorf("the overview is not that of the tasks:\n%s", page)
			}

			// By default, the Spring starter also creates a table of events.
			mustRun(t, "migrate", "up", "--db", dsn)
			worker := start(t, "run", "-c", writeConfig(t, fmt.Sprintf("listen: off\nsources: [{name: s, %s: {dsn: %q}}]\nworkers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}}]\n",
				name, dsn, server)))
			t.Cleanup(func() { _ = worker.cmd.Wait() }) // killed by the test's context
			server = startServer(t, "console", "--db", dsn, "--listen", "127.0.0.1:0")
			testkit.Until(t, "the overview has the worker, and advises no relay", func() bool {
				_, page := get(t, server+"/")
				return strings.Contains(page, "Only tasks are being processed") && !strings.Contains(page, "Start a relay")
			})
		})
	}
}

// withoutAges makes the output of commands comparable that have run at different times.
func withoutAges(text string) string {
	return strings.Join(strings.Fields(regexp.MustCompile(`just now|\w+ ago`).ReplaceAllString(text, "AGE")), " ")
}
