package admin

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
)

// deploymentFile has the placeholders CONSOLE, TOKENS, SHOP, WEBSITES and APPLICATION.
const deploymentFile = `listen: off
admin: {listen: CONSOLE, tokens: [TOKENS]}
sources:
  - name: shop
    postgres: {dsn: "SHOP"}
    operations: {approval: {verbs: [redrive]}}
    retention: {published: 7d, tasks: {done: 7d}, every: 1s, max_latency: unlimited}
  - name: websites
    mysql: {dsn: "WEBSITES"}
    table:
      name: website_category_classification_outbox
      order: [created_at]
      aggregate_id: website_id
      status: {publishing: PROCESSING, published: COMPLETED, failed: FAILED, discarded: COMPLETED}
      attempts: attempt_count
      attempts_count: claims
      claimed_at: attempted_at
      stuck_after: 30m
      error: last_error_message
      created_at: created_at
      version: version
    retention: {tasks: {done: 30d}}
destinations:
  - {name: orders, source: shop, to: APPLICATION/events, http: {allow: [127.0.0.1/32]}, from: earliest}
workers:
  - {name: mail, source: shop, url: APPLICATION/tasks, http: {allow: [127.0.0.1/32]}, poll: 200ms, types: [SendMail, {name: SendCampaign, group_rate: 1/h}]}
  - {name: reports, source: shop, url: APPLICATION/tasks, http: {allow: [127.0.0.1/32]}, poll: 200ms, types: [BuildReport]}
  - {name: classify, source: websites, url: APPLICATION/hang, http: {allow: [127.0.0.1/32]}, poll: 200ms, concurrency: 1, timeout: 20m}
`

// deployment is the program with two sources and a token for each role.
//
// The source shop has events beside tasks, and requires approval for a redrive. Its queue is named after
// its first worker, mail, because reports was added later. The source websites is an adopted table of
// tasks on MySQL. The application rejects a request that contains "reject", and never answers
// the worker classify, so that its first task stays running and the others wait.
type deployment struct {
	console   string
	databases map[string]*sql.DB // by source
}

func newDeployment(t *testing.T) *deployment {
	t.Helper()
	program, shop, websites := testkit.Program(t), testdb.Postgres(t), testdb.MySQL(t)
	address := fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))
	d := &deployment{"http://" + address, map[string]*sql.DB{
		"shop": must(sql.Open("pgx", shop)), "websites": must(sql.Open("mysql", testdb.MySQLDriverDSN(t, websites))),
	}}
	for _, db := range d.databases {
		t.Cleanup(func() { db.Close() })
	}
	testdb.Script(t, d.databases["websites"], "../examples/adopted/websites/mysql.sql")
	var tokens []string
	for _, c := range roleTokens().Tokens {
		tokens = append(tokens, fmt.Sprintf("{name: %s, role: %s, hash: %q}", c.Name, c.Role, c.Hash))
	}
	text := strings.NewReplacer("CONSOLE", address, "TOKENS", strings.Join(tokens, ", "), "SHOP", shop, "WEBSITES", websites,
		"APPLICATION", listen(t, http.HandlerFunc(application))).Replace(deploymentFile)
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	if err := os.WriteFile(file, []byte(patient.YAML(text)), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), program, "migrate", "up", "-c", file).CombinedOutput(); err != nil {
		t.Fatalf("migrate: %v\n%s", err, out)
	}
	tasks := must(pgstore.OpenTable(t.Context(), pgstore.Config{DSN: shop, Logger: quiet}, rowstore.OutboxTasks))
	defer tasks.Close()
	must(tasks.Tasks(t.Context(), "mail", time.Minute))
	d.start(t, exec.CommandContext(t.Context(), program, "run", "-c", file))
	return d
}

func (d *deployment) start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _ = cmd.Wait(); t.Failed() { // killed by the context
			t.Log(&log)
		}
	})
	testkit.Eventually(t, func() error {
		_, err := clientOf(d.console, "viewer").Info(t.Context())
		return err
	})
}

func application(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a failed request needs no response
	switch {
	case r.Header.Get("webhook-id") == "probe":
		w.WriteHeader(http.StatusInternalServerError)
	case r.URL.Path == "/hang":
		<-r.Context().Done()
	case bytes.Contains(body, []byte("reject")):
		http.Error(w, "the order is invalid", http.StatusUnprocessableEntity)
	}
}

// controls lets a browser test run a statement in the database of a source.
func (d *deployment) controls() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/sql/{source}", func(w http.ResponseWriter, r *http.Request) {
		var value sql.NullString
		err := d.databases[r.PathValue("source")].QueryRowContext(r.Context(), string(must(io.ReadAll(r.Body)))).Scan(&value)
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
		fmt.Fprint(w, value.String)
	})
	return mux
}
