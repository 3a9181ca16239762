package accounts

import (
	"bytes"
	"context"
	"database/sql"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"text/template"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

//go:embed testdata/outrider.yaml.tmpl
var configText string

var configTemplate = template.Must(template.New("").Parse(configText))

// settings are the values of configTemplate.
type settings struct {
	source
	DSN, Receiver, Order string
	Immediate            int
	Retention, Archive   bool
	Destinations         []*destination
}

// destination is also a task worker.
type destination struct {
	Name, From string
	Rejects    string // the type that its match filters out, if any
	paused     bool
}

// deployment is one relay with its database and its receiver.
type deployment struct {
	settings
	t        *testing.T
	dir      string
	db       *sql.DB
	receiver *receiver
	client   *http.Client

	console   string // the URL of the running relay
	stopRelay func()
}

func newDeployment(t *testing.T, s settings) *deployment {
	t.Helper()
	d := &deployment{settings: s, t: t, dir: t.TempDir(), receiver: newReceiver(t), client: &http.Client{Transport: private.Transport{Actor: "test"}}}
	d.Receiver = d.receiver.url
	switch d.Dialect {
	case "postgres":
		d.connect(testdb.Reuse(t, testdb.EnvPostgres, d.Kind, d.install))
	case "mysql":
		d.connect(testdb.Reuse(t, testdb.EnvMySQL, d.Kind, d.install))
	default:
		d.copySQLite()
	}
	d.startRelay()
	t.Cleanup(func() { d.stopRelay() })
	return d
}

// sqliteFiles has the content of an installed database for each kind of source.
var sqliteFiles sync.Map

func (d *deployment) copySQLite() {
	dsn := "sqlite:" + d.path("shop.db")
	content, found := sqliteFiles.Load(d.Kind)
	if !found {
		d.writeFile("shop.db", nil)
		d.install(dsn)
		installed, err := os.ReadFile(d.path("shop.db"))
		check(d.t, err)
		content, _ = sqliteFiles.LoadOrStore(d.Kind, installed)
	}
	file, _ := content.([]byte)
	d.writeFile("shop.db", file)
	d.connect(dsn)
}

var idColumns = map[string]string{
	"postgres": "id bigserial primary key, created_at timestamptz default now()",
	"mysql":    "id bigint auto_increment primary key, created_at datetime(6) default (utc_timestamp(6))",
	"sqlite":   "id integer primary key autoincrement, created_at text default (strftime('%Y-%m-%d %H:%M:%f'))",
}

func (d *deployment) install(dsn string) {
	d.connect(dsn)
	defer d.db.Close()
	if d.table() == "shop_outbox" {
		d.exec(`create table shop_outbox (%s, aggregate_type varchar(50), aggregate_id varchar(50), event_key varchar(50),
			event_type varchar(50), payload text, status varchar(20) not null default 'PENDING')`, idColumns[d.Dialect])
		d.exec("create index shop_outbox_status on shop_outbox (status, id)")
	}
	d.writeConfig()
	d.run("migrate", "up")
	d.run("migrate", "up", "--set", "ops")
}

func (d *deployment) connect(dsn string) {
	c, err := alldrivers.Link(config.Adhoc(dsn, ""))
	check(d.t, err)
	db, _, err := drivers.OpenDB(c.Sources[0])
	check(d.t, err)
	d.t.Cleanup(func() { db.Close() })
	d.DSN, d.db = dsn, db
}

func (d *deployment) table() string {
	switch d.Kind {
	case stream, rows:
		return "outbox_events"
	case tasks:
		return "outbox_tasks"
	}
	return "shop_outbox"
}

func (d *deployment) exec(format string, args ...any) {
	d.t.Helper()
	_, err := d.db.Exec(fmt.Sprintf(format, args...))
	check(d.t, err)
}

// taskIDPrefix precedes the number of a task in its ID. An event has its number as the aggregate ID.
const taskIDPrefix = "00000000-0000-4000-8000-"

func (d *deployment) insert(p payload, eventType, key string) {
	if d.Kind == tasks {
		d.exec("insert into outbox_tasks (task_id, task_type, payload) values ('%s%012d', '%s', '%s')", taskIDPrefix, p.Event, eventType, p.json())
		return
	}
	d.exec("insert into %s (aggregate_type, aggregate_id, event_key, event_type, payload) values ('order', '%d', '%s', '%s', '%s')",
		d.table(), p.Event, key, eventType, p.json())
}

func (d *deployment) path(name string) string { return filepath.Join(d.dir, name) }

func (d *deployment) writeFile(name string, content []byte) {
	check(d.t, os.WriteFile(d.path(name), content, 0o600))
}

// writeConfig omits the retention from the relay's file, so that only a command cleans up.
func (d *deployment) writeConfig() {
	for name, retention := range map[string]bool{"relay.yaml": false, "operator.yaml": true} {
		var text bytes.Buffer
		d.Retention = retention
		check(d.t, configTemplate.Execute(&text, d.settings))
		d.writeFile(name, []byte(patient.YAML(text.String())))
	}
}

// relayLog is written by the relay while the test reads it.
type relayLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *relayLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *relayLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

var consoleURL = regexp.MustCompile(`"serving the console" url=(http://[\d.:]+)`)

func (d *deployment) startRelay() {
	d.writeConfig()
	ctx, cancel := context.WithCancel(context.Background())
	log, exited := &relayLog{}, make(chan int, 1)
	go func() {
		exited <- cli.Run(ctx, []string{"run", "-c", d.path("relay.yaml")}, strings.NewReader(""), log, log)
	}()
	d.stopRelay = sync.OnceFunc(func() {
		cancel()
		if code := <-exited; code != 0 {
			d.t.Errorf("the relay exited with code %d:\n%v", code, log)
		}
	})
	testkit.Eventually(d.t, func() error {
		url := consoleURL.FindStringSubmatch(log.String())
		if len(exited) > 0 {
			d.t.Fatalf("the relay exited:\n%v", log)
		} else if url == nil || !strings.Contains(log.String(), "msg=relaying") && d.Kind != tasks {
			return fmt.Errorf("the relay has not started:\n%v", log)
		}
		d.console = url[1]
		return d.checkLeases()
	})
}

// checkLeases returns an error until the relay holds a lease for each destination. It logs its start before that.
func (d *deployment) checkLeases() error {
	if d.Kind == tasks {
		return nil
	}
	document, held := d.get("/api/v1/status"), map[string]bool{}
	for _, source := range decode[statusReport](d.t, document).Sources {
		for _, reported := range source.Destinations {
			for _, lease := range reported.Leases {
				held[reported.Name] = held[reported.Name] || lease.Held
			}
		}
	}
	for _, configured := range d.Destinations {
		if !held[configured.Name] {
			return fmt.Errorf("the relay has no lease for %s:\n%s", configured.Name, document)
		}
	}
	return nil
}

// result is the outcome of a command.
type result struct {
	args           []string
	stdout, stderr string
	code           int
}

func (r result) String() string {
	return fmt.Sprintf("outrider %s: exit code %d\n%s%s", strings.Join(r.args, " "), r.code, r.stdout, r.stderr)
}

// execute runs a command with JSON output, and adds no other flag.
func (d *deployment) execute(args ...string) result {
	var stdout, stderr strings.Builder
	code := cli.Run(d.t.Context(), append(args, "-o", "json"), strings.NewReader(""), &stdout, &stderr)
	return result{args, stdout.String(), stderr.String(), code}
}

// run returns the output of a command that connects to the database and must succeed.
func (d *deployment) run(args ...string) string {
	d.t.Helper()
	return d.outputOf(d.execute(append(args, "-c", d.path("operator.yaml"))...))
}

func (d *deployment) outputOf(r result) string {
	d.t.Helper()
	if r.code != 0 {
		d.t.Fatal(r)
	}
	return r.stdout
}

// get returns a response of the API or a page of the console, without using the server's cache.
func (d *deployment) get(path string) string {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, d.console+path, nil)
	check(d.t, err)
	request.Header.Set("Cache-Control", "no-cache")
	request.Header.Set("Accept-Encoding", "identity")
	response, err := d.client.Do(request)
	check(d.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(d.t, err)
	if response.StatusCode != http.StatusOK {
		d.t.Fatalf("GET %s: %s: %s", path, response.Status, body)
	}
	return string(body)
}

// tableQuery returns the query string that selects the table of a destination.
func (d *deployment) tableQuery(destination string) string {
	switch {
	case d.Kind == tasks:
		return "?tasks=1"
	case d.Kind == copies && destination != d.Destinations[0].Name:
		return "?source=shop.copies"
	}
	return "?source=shop"
}

func decode[T any](t *testing.T, document string) T {
	t.Helper()
	var value T
	if err := json.Unmarshal([]byte(document), &value); err != nil {
		t.Fatalf("%v:\n%s", err, document)
	}
	return value
}

// decodeTables returns a command's result for each table.
func decodeTables[T any](t *testing.T, document string) []T {
	t.Helper()
	others := decode[struct {
		Tables []T `json:"other_tables"`
	}](t, document)
	return append([]T{decode[T](t, document)}, others.Tables...)
}
