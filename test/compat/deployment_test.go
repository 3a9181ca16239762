package compat

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// deployment is a database with a native outbox, an adopted table, tasks and an
// inbox, and a configuration that delivers both tables to a webhook.
type deployment struct {
	t                   *testing.T
	db                  *sql.DB
	dsn, config, listen string
	relayDSN            string // for the configuration; dsn has all privileges
	webhookURL          string
	webhook             webhook
	layoutSets          []string // the migration sets that select the layout
	lastAdoptedID       int
}

// bothTables is the default configuration. See configure for its placeholders.
const bothTables = `
relay: {grace: 5s}
sources:
  - name: native
    DATABASE
  - name: adopted
    DATABASE
    table:
      name: shop_outbox
      aggregate_id: order_id
      type: event_type
      payload: payload
      attempts: attempts
      status: {pending: NEW, published: SENT, failed: DEAD}
destinations:
  - {name: native, source: native, WEBHOOK}
  - {name: adopted, source: adopted, WEBHOOK}
`

func newDeployment(t *testing.T, database string) *deployment {
	t.Helper()
	switch database {
	case "Postgres":
		return deployOn(t, testdb.Postgres(t))
	case "MySQL":
		return deployOn(t, testdb.MySQL(t))
	case "MySQLStream":
		d := deployOn(t, testdb.MySQL(t))
		d.layoutSets = []string{"positions"}
		return d
	}
	return deployOn(t, "sqlite:"+filepath.Join(t.TempDir(), "shop.db"))
}

func deployOn(t *testing.T, dsn string) *deployment {
	t.Helper()
	d := &deployment{t: t, dsn: dsn, relayDSN: dsn, listen: "127.0.0.1:0"}
	var err error
	switch dialect, path, _ := strings.Cut(dsn, ":"); dialect {
	case "postgres":
		d.db, err = sql.Open("pgx", dsn)
	case "mysql":
		d.db, err = mystore.OpenDB(dsn)
	default:
		d.db, err = sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(60000)")
	}
	d.check(err)
	t.Cleanup(func() { d.db.Close() })
	d.exec(`create table shop_outbox (id bigint primary key, order_id varchar(40), event_type varchar(40),
		payload text, status varchar(10) not null, attempts int not null)`)
	server := httptest.NewServer(&d.webhook)
	t.Cleanup(server.Close)
	d.webhookURL = server.URL
	d.configure(bothTables)
	return d
}

// newAddress selects the address for get and for later configurations. Start the server on it at once.
func (d *deployment) newAddress() string {
	d.listen = fmt.Sprint("127.0.0.1:", testdb.AssignedPort(d.t))
	return d.listen
}

// configure selects the configuration of later relays and commands. In the template, DATABASE
// stands for the key of a source's database, and WEBHOOK for the keys of a destination.
func (d *deployment) configure(template string) { d.config = d.configFile(template, d.relayDSN) }

func (d *deployment) configFile(template, dsn string) string {
	dialect, path, _ := strings.Cut(dsn, ":")
	database := fmt.Sprintf("%s: {dsn: %q}", dialect, dsn)
	if dialect == "sqlite" {
		database = fmt.Sprintf("sqlite: {path: %q}", path)
	}
	webhook := fmt.Sprintf("to: %q, from: earliest, http: {allow: [127.0.0.1/32]}, retry: {immediate: 0, base: 10h, cap: 10h}", d.webhookURL)
	file := filepath.Join(d.t.TempDir(), "outrider.yaml")
	text := strings.NewReplacer("DATABASE", database, "WEBHOOK", webhook).Replace(template)
	writeFile(d.t, file, patient.YAML("listen: "+d.listen+text))
	return file
}

func (d *deployment) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *deployment) exec(query string) {
	d.t.Helper()
	if _, err := d.db.ExecContext(d.t.Context(), query); err != nil {
		d.t.Fatal(err)
	}
}

func (d *deployment) app(b *build, args ...string) string {
	d.t.Helper()
	return b.run(d.t, "app", append([]string{d.dsn}, args...)...)
}

// migrate migrates the sets of the first release, and any additional ones.
func (d *deployment) migrate(b *build, additional ...string) {
	d.t.Helper()
	sets := slices.Concat([]string{"stream", "rows", "tasks", "inbox"}, additional)
	if !b.before(thirdRelease) {
		sets = []string{strings.Join(sets, ",")}
	}
	for _, set := range append(sets, d.layoutSets...) {
		up := []string{"migrate", "up", "--db", d.dsn, "--set", set}
		if b == current { // a test can have killed an old relay, or lack the set ops
			up = append(up, "--force")
		}
		b.run(d.t, "outrider", up...)
		b.run(d.t, "outrider", "migrate", "status", "--db", d.dsn, "--set", set)
	}
}

// migrateAsAdvised runs the command that the current build prints for the tables of a release before the previous one.
func (d *deployment) migrateAsAdvised(released *build) {
	d.t.Helper()
	if !released.before(tenthRelease) {
		return
	}
	out, _ := execute(".", current.program(d.t, "outrider"), "migrate", "status", "--db", d.dsn, "-o", "json") // the state tells
	var status struct{ State, Next string }
	d.check(json.Unmarshal([]byte(out), &status))
	if command, _, _ := strings.Cut(status.Next, " --db "); status.State == "older" {
		current.run(d.t, "outrider", append(strings.Fields(command)[1:], "--db", d.dsn)...)
	}
}

// enqueue adds the events native-NAME and adopted-NAME. That name is both the
// type and the payload.
func (d *deployment) enqueue(b *build, key, name string) {
	d.t.Helper()
	d.app(b, "event", key, "native-"+name)
	d.lastAdoptedID++
	d.exec(fmt.Sprintf(`insert into shop_outbox values (%d, '%s', 'adopted-%[3]s', 'adopted-%[3]s', 'NEW', 0)`, d.lastAdoptedID, key, name))
}

// startRelay returns a function that signals the relay and waits for its exit.
func (d *deployment) startRelay(b *build) (stop func(os.Signal) error) {
	d.t.Helper()
	return d.start(b, "run", "-c", d.config)
}

// start is like startRelay, for any command.
func (d *deployment) start(b *build, args ...string) (stop func(os.Signal) error) {
	d.t.Helper()
	cmd := exec.CommandContext(d.t.Context(), b.program(d.t, "outrider"), args...)
	cmd.Stderr = d.t.Output()
	if err := cmd.Start(); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = cmd.Wait() })
	return func(signal os.Signal) error {
		if err := cmd.Process.Signal(signal); err != nil {
			return err
		}
		return cmd.Wait()
	}
}

// operate runs an operator command on the source native, adopted or task.
func (d *deployment) operate(b *build, source string, args ...string) string {
	d.t.Helper()
	if source == "task" {
		return b.run(d.t, "outrider", append(args, "--db", d.relayDSN, "--tasks")...)
	}
	return b.run(d.t, "outrider", append(args, "-c", d.config, "--source", source)...)
}

// query runs an operator command like operate, and decodes its JSON output.
func query[T any](d *deployment, b *build, source string, args ...string) (result T) {
	d.t.Helper()
	d.check(json.Unmarshal([]byte(d.operate(b, source, append(args, "-o", "json")...)), &result))
	return result
}

type entry struct {
	Row, Type, Key, State, Reason, Class, Message, Delivery string
	EventID                                                 string `json:"event_id"`
	Attempts                                                int
}

// list returns every event and task by name.
func (d *deployment) list(b *build) map[string]entry {
	d.t.Helper()
	entries := map[string]entry{}
	for _, source := range []string{"native", "adopted", "task"} {
		for _, e := range query[struct{ Entries []entry }](d, b, source, "list").Entries {
			entries[e.Type] = e
		}
	}
	return entries
}

// requireSameEntries compares a release's list with that of the current build.
func requireSameEntries[T any](t *testing.T, released *build, before, after T) {
	t.Helper()
	var options cmp.Options
	if released.before(thirdRelease) {
		options = append(options, cmpopts.IgnoreFields(entry{}, "Delivery"))
	}
	if released.before(seventhRelease) { // reports an event as not delivered after a server error
		options = append(options, cmpopts.AcyclicTransformer("corrected", func(e entry) entry {
			if e.Delivery == "not_delivered" && strings.Contains(e.Message, "returned 500") {
				e.Delivery = "unknown"
			}
			return e
		}))
	}
	if diff := cmp.Diff(before, after, options); diff != "" {
		t.Errorf("list differs (-released +current):\n%s", diff)
	}
}

// awaitStates waits until the events in want, named without their source, have
// those states in every source, and all other events are PUBLISHED.
func (d *deployment) awaitStates(b *build, want map[string]string) {
	d.t.Helper()
	// A query is much cheaper than the commands of list, so wait for the adopted table first.
	unfinished := "select 1 from shop_outbox where status = 'NEW'"
	for name, state := range want {
		if strings.HasPrefix(state, "PENDING") {
			unfinished += " and event_type <> 'adopted-" + name + "'"
		}
	}
	d.awaitCount(0, unfinished)
	testkit.Eventually(d.t, func() error {
		wrong := d.list(b)
		maps.DeleteFunc(wrong, func(name string, e entry) bool {
			_, name, _ = strings.Cut(name, "-")
			state, listed := want[name]
			return e.State == state || e.State+": "+e.Reason == state || !listed && e.State == "PUBLISHED"
		})
		if len(wrong) > 0 {
			return fmt.Errorf("want the states %v, got %+v", want, wrong)
		}
		return nil
	})
}

// count returns the number of rows of a query.
func (d *deployment) count(query string) (n int) {
	d.t.Helper()
	d.check(d.db.QueryRowContext(d.t.Context(), "select count(*) from ("+query+") q").Scan(&n))
	return n
}

// awaitRow waits until a query returns a row.
func (d *deployment) awaitRow(query string) {
	d.t.Helper()
	testkit.Until(d.t, "a row of "+query, func() bool { return d.count(query) > 0 })
}

// awaitCount waits until a query returns exactly want rows.
func (d *deployment) awaitCount(want int, query string) {
	d.t.Helper()
	testkit.Eventually(d.t, func() error {
		if n := d.count(query); n != want {
			return fmt.Errorf("%s returns %d rows, want %d", query, n, want)
		}
		return nil
	})
}
