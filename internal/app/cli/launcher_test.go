package cli

import (
	"bufio"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/app/embedded"
	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// embeddedChild is a child process of which the test is the parent.
type embeddedChild struct {
	cmd   *exec.Cmd
	input io.Closer
	ended chan struct{}
	mu    sync.Mutex
	log   string
	// hanging leaves the calls of tasks unanswered.
	hanging atomic.Bool
}

// startEmbedded returns when the child is ready.
func startEmbedded(t *testing.T, s embedded.Settings) *embeddedChild {
	t.Helper()
	c := &embeddedChild{cmd: childCommand(t.Context(), t, nil, []string{"embedded"}), ended: make(chan struct{})}
	input, _ := c.cmd.StdinPipe() // Start reports an error
	output, _ := c.cmd.StdoutPipe()
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(c.ended)
		c.serve(bufio.NewReader(output), json.NewEncoder(input), s.Tasks)
		_ = c.cmd.Wait() // some are killed
	}()
	t.Cleanup(func() { <-c.ended })
	if c.input = input; json.NewEncoder(input).Encode(s) != nil {
		t.Fatal("the child does not read")
	}
	if line := c.await(t, `(?m)^(ready|failed) .*`); strings.HasPrefix(line, "failed") {
		t.Fatal(line)
	}
	return c
}

// serve records the child's output, and answers its calls.
func (c *embeddedChild) serve(output *bufio.Reader, replies *json.Encoder, tasks *embedded.Tasks) {
	for {
		line, err := output.ReadString('\n')
		if err != nil {
			return
		}
		c.mu.Lock()
		c.log += line
		c.mu.Unlock()
		kind, text, _ := strings.Cut(line, " ")
		var call struct{ Call, Size uint64 }
		if kind == "abandon" || json.Unmarshal([]byte(text), &call) != nil || call.Call == 0 {
			continue
		}
		_, _ = output.Discard(int(call.Size)) // The next read reports an error.
		reply := channel.Reply{Call: call.Call, Outcome: taskcall.Outcome{Kind: taskcall.Done}}
		switch {
		case kind == "task" && c.hanging.Load():
			continue
		case kind == "cancel":
			reply.Kind = taskcall.NoHandler
		case kind == "probe":
			for _, h := range tasks.Handlers {
				reply.Message += h.Type + "\n"
			}
		}
		_ = replies.Encode(reply) // Some children are killed.
	}
}

func (c *embeddedChild) await(t *testing.T, pattern string) (match string) {
	t.Helper()
	testkit.Eventually(t, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if match = regexp.MustCompile(pattern).FindString(c.log); match == "" {
			return fmt.Errorf("no %s in:\n%s", pattern, c.log)
		}
		return nil
	})
	return match
}

func (c *embeddedChild) launcher(t *testing.T) string {
	t.Helper()
	return strings.TrimPrefix(c.await(t, `on this host" next="\S+`), `on this host" next="`)
}

// launch runs a command line as it was printed, in an environment that selects something else.
func launch(t *testing.T, line string) (output string, ok bool) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
	cmd.Env = append(os.Environ(), asProgram+"=1", "OUTRIDER_DB=sqlite:/missing/other.db", "OUTRIDER_TOKEN_FILE=/missing/token")
	text, err := cmd.CombinedOutput()
	return string(text), err == nil
}

func mustLaunch(t *testing.T, line string, want ...string) string {
	t.Helper()
	output, ok := launch(t, line)
	for _, text := range want {
		ok = ok && strings.Contains(output, text)
	}
	if !ok || regexp.MustCompile(`: outrider \w`).MatchString(output) {
		t.Fatalf("%s must succeed and print %q, and no other program:\n%s", line, want, output)
	}
	return output
}

func taskHandlers(types ...string) *embedded.Tasks {
	tasks := &embedded.Tasks{}
	for _, name := range types {
		tasks.Handlers = append(tasks.Handlers, embedded.Handler{Type: name})
	}
	return tasks
}

// The guide's mapping and the properties of adopt --embedded run with a login without DDL rights, and the launcher redrives a failure.
func TestLauncherOnAnAdoptedTable(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "website_category_classification_outbox", "select 1")
	testdb.Script(t, a.db, "../../../examples/adopted/websites/mysql.sql")
	text := mustRun(t, "adopt", "--embedded", "--db", a.dsn, "--table", a.table)
	keys := strings.TrimSpace(regexp.MustCompile(`(?m)^ *#.*\n| *#.*`).ReplaceAllString(text, ""))
	properties := regexp.MustCompile(`(?m)^#   outrider\.(\S+)=(.*)`).FindAllStringSubmatch(text, -1)
	if strings.Count(keys, "\n") >= 17 || len(properties) != 7 || regexp.MustCompile(`(?i)dsn|url|secret|mysql://`).MatchString(keys) || strings.Contains(text, "WEBHOOK") {
		t.Fatalf("want at most 17 lines without an address or a secret, and 7 properties:\n%s", text)
	}
	shown := doctest.Read(t, "docs/guides/task-queue.md").Blocks("yaml")[0].Code
	for key := range strings.SplitSeq(keys, "\n") {
		if !strings.Contains(shown, strings.TrimSuffix(key, "}")) { // the guide adds status.discarded
			t.Errorf("the guide's mapping lacks %q", key)
		}
	}
	var checked strings.Builder
	Run(t.Context(), []string{"adopt", "--check", "--embedded", "--tasks", "--db", a.dsn, "--table", a.table, "-c", writeVerbatim(t, shown)}, nil, &checked, &checked)
	if findings := regexp.MustCompile(`(?m)^# [a-z-]+:`).FindAllString(checked.String(), -1); strings.Join(findings, "") != "# unique:" {
		t.Errorf("want only the finding that the guide names:\n%s", &checked)
	}
	if finding := doctest.Read(t, "docs/guides/task-queue.md").Blocks("text")[0].Code; !strings.Contains(checked.String(), finding) {
		t.Errorf("the guide shows another finding:\n%s", &checked)
	}
	if !strings.Contains(text, "service.Config: Database, File, Tasks, Worker (with Concurrency 1).") {
		t.Errorf("the file lacks the settings for Go:\n%s", text)
	}
	const verify = "adopt --verify --embedded --db DSN -c outrider.yaml"
	args := strings.Fields(strings.NewReplacer("DSN", a.dsn, "outrider.yaml", writeVerbatim(t, text)).Replace(verify))
	var verified strings.Builder
	if Run(t.Context(), append(args, "--duration=10ms", "--patience=10ms"), nil, &verified, &verified); !strings.Contains(text, verify) || !strings.Contains(verified.String(), "finished by the publisher") {
		t.Fatalf("the next step does not work:\n%s\n%s", text, &verified)
	}

	mustRun(t, "migrate", "up", "--db", a.dsn, "--set", "rows,ops")
	dsn, err := url.Parse(a.dsn)
	if err != nil {
		t.Fatal(err)
	}
	user := "u" + outrider.NewID()[24:]
	a.exec(t, fmt.Sprintf("create user %s identified by 'secret1'; grant select, insert, update, delete, lock tables on `%s`.* to %[1]s", user, dsn.Path[1:]))
	t.Cleanup(func() { a.exec(t, "drop user "+user) })
	dsn.User = url.UserPassword(user, "secret1")
	s := embedded.Settings{Mode: "run", DSN: dsn.String(), FileText: shown, CreateTables: true, Tasks: taskHandlers(""),
		Launcher: &embedded.LauncherSettings{Directory: t.TempDir(), Name: "web sites"}, Properties: map[string]string{}}
	for _, p := range properties {
		if strings.HasPrefix(p[1], "worker.") {
			s.Properties[p[1]] = p[2]
		}
	}
	s.Properties["worker.max-attempts"], s.Properties["worker.timeout"], s.Properties["worker.every"] = "1", "1s", "10ms"
	child := startEmbedded(t, s)
	child.hanging.Store(true)
	ctl := child.launcher(t)
	if ctl != filepath.Join(s.Launcher.Directory, "outriderctl-web_sites") {
		t.Errorf("the launcher is %s", ctl)
	}
	a.exec(t, "insert into "+a.table+` (id, website_id, status, attempt_count, created_at, version) values ('0123456789abcdef', 'fedcba9876543210', 'PENDING', 0, now(), 0)`)
	child.await(t, `retry or skip it; see: `+regexp.QuoteMeta(ctl)+` failures.*\(outrider.worker.timeout: 1s\)`)
	testkit.Until(t, "the task is FAILED", func() bool { return a.value(t, "select status from "+a.table) == "FAILED" })

	child.hanging.Store(false)
	mustLaunch(t, ctl+" status", "FAILED", "next: "+ctl+" ")
	mustLaunch(t, ctl+" failures", "outrider.worker.timeout: 1s", "next: "+ctl+" ")
	mustLaunch(t, ctl+" show "+a.value(t, "select lower(hex(id)) from "+a.table), "to cancel it: "+ctl+" skip ")
	preview := mustLaunch(t, ctl+" redrive --all --dry-run", "next: "+ctl+" redrive --token ")
	mustLaunch(t, ctl+" redrive --reason repaired "+regexp.MustCompile(`--token \S+`).FindString(preview), "of 1 task")
	testkit.Until(t, "the task is completed", func() bool { return a.value(t, "select status from "+a.table) == "COMPLETED" })
	mustLaunch(t, ctl+" audit list", "oncall", "repaired")
	mustLaunch(t, ctl+" doctor", "worker tasks", "outrider.retention.tasks.done=7d", ctl+" cleanup run --dry-run -c outrider.yaml")
	for _, command := range []string{" cleanup run --dry-run", " config validate"} {
		if out, ok := launch(t, ctl+command); ok || !strings.Contains(out, "--outrider.print-config") {
			t.Errorf("%s does not say how to get a file: %s", command, out)
		}
	}
}

func addressFiles(t *testing.T, launcher string) []string {
	t.Helper()
	files, err := filepath.Glob(launcher + ".*")
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestLauncherFindsItsApplication(t *testing.T) {
	t.Parallel()
	s := embedded.Settings{Mode: "run", DSN: testdb.Postgres(t), CreateTables: true, Tasks: taskHandlers("Send"), Console: "127.0.0.1:0",
		FileText: "sources: [{name: shop}]\ndestinations: [{name: orders, log: {}}]\nadmin: {mask: {fields: [card]}}",
		Launcher: &embedded.LauncherSettings{Directory: t.TempDir(), Name: "shop"}}
	first := startEmbedded(t, s)
	ctl := first.launcher(t)
	mustLaunch(t, ctl+" status", "orders", "source shop.tasks")
	mustLaunch(t, ctl+" doctor", "table outbox_events", "table outbox_tasks", "outrider.retention.published=7d")
	db, err := sql.Open("pgx", s.DSN)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '{"card": "4111-1111", "note": "see outrider status"}')`); err != nil {
		t.Fatal(err)
	}
	var id string
	if err := db.QueryRowContext(t.Context(), "select event_id::text from outbox_events").Scan(&id); err != nil {
		t.Fatal(err)
	}
	if out := mustLaunch(t, ctl+" show "+id, "see outrider status"); strings.Contains(out, "4111-1111") {
		t.Errorf("the payload is not masked: %s", out)
	}
	console := strings.TrimPrefix(first.await(t, `url=http\S+`), "url=")
	if out, _ := launch(t, "OUTRIDER_TOKEN_FILE= "+ctl+" access whoami --server "+console); !strings.Contains(out, "oncall") {
		t.Errorf("the command did not find the console's token: %s", out)
	}
	file := addressFiles(t, ctl)[0]
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("the address file: %v, %v", info, err)
	}
	instance, err := embedded.Launcher(ctl).Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"", ":oncall", "outrider_WRONG:oncall"} {
		settings := instance.Client("oncall")
		settings.Token = token
		client, _ := admin.NewClient(settings) // the settings are valid
		if _, err := client.Info(t.Context()); err == nil {
			t.Errorf("the token %q is accepted", token)
		}
	}

	// Another application of the same name gets another launcher, and another instance gets the same.
	other := s
	other.DSN, other.FileText = testdb.Postgres(t), "sources: [{name: staging}]"
	mustLaunch(t, startEmbedded(t, other).launcher(t)+" access whoami", "staging")
	second := startEmbedded(t, s)
	testkit.Until(t, "both workers have reported their settings", func() bool {
		out := mustLaunch(t, ctl+" status --tasks")
		if strings.Contains(out, " differ: ") {
			t.Fatalf("equal instances are reported as different:\n%s", out)
		}
		return regexp.MustCompile(`(?m)^worker .*\nworker `).MatchString(out)
	})
	if err := first.cmd.Process.Kill(); err != nil || second.launcher(t) != ctl {
		t.Fatal(err, second.launcher(t))
	}
	<-first.ended
	mustLaunch(t, ctl+" access whoami", "shop", "oncall")
	_ = second.input.Close()
	if <-second.ended; len(addressFiles(t, ctl)) != 1 {
		t.Errorf("want only the file of the killed child: %v", addressFiles(t, ctl))
	}

	// Another server has the killed child's port.
	var requests atomic.Int32
	successor := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	successor.Config.ErrorLog = log.New(io.Discard, "", 0)
	var connections atomic.Int32
	successor.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	successor.StartTLS()
	defer successor.Close()
	instance.Address = successor.Listener.Addr().String()
	stale, _ := json.Marshal(instance)
	if err := os.WriteFile(file, stale, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, ok := launch(t, ctl+" status"); ok || !strings.Contains(out, "no instance of the application answers") || connections.Load() == 0 || requests.Load() > 0 {
		t.Errorf("%d requests reached the other server: %s", requests.Load(), out)
	}
	startEmbedded(t, s)
	if files := addressFiles(t, ctl); len(files) != 1 || files[0] == file {
		t.Errorf("want only the file of the new child: %v", files)
	}
	mustLaunch(t, "PATH="+s.Launcher.Directory+" outriderctl-shop status", "orders")
}

// A handler with a type adds a source for outbox_tasks beside the adopted table.
func TestLauncherExaminesEverySource(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "jobs", "create table jobs (id bigserial primary key, status text not null, attempts int not null, claimed_at timestamptz)")
	ctl := startEmbedded(t, embedded.Settings{Mode: "run", DSN: a.dsn, CreateTables: true, Tasks: taskHandlers("", "Send"),
		FileText: "sources: [{name: jobs, table: {name: jobs, attempts: attempts, claimed_at: claimed_at, status: {publishing: RUNNING, failed: FAILED}}}]",
		Launcher: &embedded.LauncherSettings{Directory: t.TempDir(), Name: "shop"}}).launcher(t)
	mustLaunch(t, ctl+" doctor", "table jobs", "table outbox_tasks")
	mustLaunch(t, ctl+" status", "source jobs", "source outbox-tasks")
}

func TestLauncherIsOptional(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := embedded.Settings{Mode: "run", DSN: testdb.Postgres(t), CreateTables: true, Tasks: taskHandlers("Send"),
		Launcher: &embedded.LauncherSettings{Directory: filepath.Join(dir, "missing"), Name: "shop"}}
	startEmbedded(t, s).await(t, "warn .*cannot install the launcher")
	s.Mode, s.Launcher.Directory = "test", dir
	startEmbedded(t, s)
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("a test has a launcher: %v, %v", files, err)
	}
}

func TestHintsKnowTheCommands(t *testing.T) {
	t.Parallel()
	for _, command := range commandTree(t).Children {
		unhinted := strings.Contains(" init run demo dev import completion version ", " "+command.Name+" ")
		if hint := "run: outrider " + command.Name; !command.Hidden && !unhinted && (embedded.Hints{Command: "ctl"}).Apply(hint) == hint {
			t.Errorf("%q is not adapted", hint)
		}
	}
}

func TestAdoptEmbeddedEvents(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "order_outbox", "select 1")
	testdb.Script(t, a.db, "../../../examples/adopted/orders/postgres.sql")
	text := mustRun(t, "adopt", "--embedded", "--db", a.dsn, "--table", a.table)
	if !strings.Contains(text, "#   outrider.destinations.events.to=") || strings.Contains(text, "dsn") || strings.Contains(text, "outrider.worker") {
		t.Errorf("want a destination as a property:\n%s", text)
	}
	mustRun(t, "adopt", "--embedded", "--preview", "--db", a.dsn, "--table", a.table, "-c", writeVerbatim(t, text))
	if _, message := adoptJSON(t, "", "--embedded", "--db", a.dsn, "--table", a.table, "--to", "kafka://broker/orders"); !strings.Contains(message, "cannot be used with --to") {
		t.Errorf("with --to: %s", message)
	}
}
