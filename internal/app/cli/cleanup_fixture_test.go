package cli

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/retention"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/store"
)

// retentionDB is a database whose relay role has only the privileges that a test grants.
type retentionDB struct {
	dialect      string
	owner, relay string  // DSNs
	db           *sql.DB // with all privileges
	names        *strings.Replacer
	archiveDir   string
	stream       bool // MySQL has the stream layout

	mapping      string // the source's table key, if any
	destinations string
}

// onRetentionDatabases uses one database in the short form. That is never SQLite, which checks no privileges.
func onRetentionDatabases(t *testing.T, test func(*testing.T, *retentionDB)) {
	t.Helper()
	onRetentionKinds(t, testkit.Variants(t, "postgres", "mysql", "mariadb", "mysql-stream"), test)
}

// onRetentionKinds is for a test whose checks depend on the database. short lists the kinds that together have all of them.
func onRetentionKinds(t *testing.T, short []string, test func(*testing.T, *retentionDB)) {
	t.Helper()
	kinds := testkit.Form(short, []string{"postgres", "mysql", "mariadb", "mysql-stream", "sqlite"})
	onKinds(t, kinds, func(t *testing.T, kind string) { test(t, newRetentionDB(t, kind)) })
}

func newRetentionDB(t *testing.T, kind string) *retentionDB {
	t.Helper()
	r := &retentionDB{dialect: kind, archiveDir: filepath.Join(t.TempDir(), "archive"),
		destinations: `{name: orders, log: {}, routes: [{match: "type:OrderPlaced", to: x}], from: earliest}`}
	switch kind {
	case "postgres":
		pg := newRightsDB(t)
		pg.grant(t, ownerBlock)
		r.owner, r.relay = pg.as("owner"), pg.as("relay")
		r.names = strings.NewReplacer("shop_relay", pg.roles[2], "shop_owner", pg.roles[0], "database shop ", "database "+pg.name+" ")
		r.connect(t, pg.dsn)
	case "sqlite":
		r.owner = "sqlite:" + filepath.Join(t.TempDir(), "shop.db")
		r.relay = r.owner
		r.connect(t, r.owner)
	default:
		create := testdb.MySQL
		if kind == "mariadb" {
			create = testdb.MariaDB
		}
		r.dialect, r.owner = "mysql", create(t)
		name := testdb.DatabaseName(t, r.owner)
		user := "relay" + name[len(name)-12:]
		r.relay = strings.Replace(r.owner, "//root@", "//"+user+":relay-password@", 1)
		r.names = strings.NewReplacer("shop_relay", user, "shop.", name+".")
		r.connect(t, r.owner)
		r.exec(t, "create user "+user+" identified by 'relay-password'")
		t.Cleanup(func() { r.exec(t, "drop user "+user) })
	}
	r.migrate(t, "stream")
	r.grantBlock(t, "postgres-relay", "mysql-relay")
	if kind == "mysql-stream" {
		r.stream = true
		r.migrate(t, "positions")
		r.grantBlock(t, "", "mysql-stream-relay")
	}
	return r
}

// stateTable returns the name that one of the relay's tables has in the database's layout.
func (r *retentionDB) stateTable(name string) string {
	if r.stream {
		return "outbox_stream_" + name
	}
	return "outbox_" + name
}

func (r *retentionDB) connect(t *testing.T, dsn string) {
	t.Helper()
	c, err := alldrivers.Link(config.Adhoc(dsn, ""))
	if err != nil {
		t.Fatal(err)
	}
	if r.db, _, err = drivers.OpenDB(c.Sources[0]); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.db.Close() })
}

func (r *retentionDB) exec(t *testing.T, statement string) {
	t.Helper()
	if _, err := r.db.Exec(statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

func (r *retentionDB) count(t *testing.T, from string) (n int) {
	t.Helper()
	if err := r.db.QueryRow("select count(*) from " + from).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

func (r *retentionDB) wantCount(t *testing.T, from string, want int) {
	t.Helper()
	if got := r.count(t, from); got != want {
		t.Fatalf("%s: %d rows, want %d", from, got, want)
	}
}

func (r *retentionDB) migrate(t *testing.T, sets ...string) {
	t.Helper()
	for _, set := range sets {
		mustRun(t, "migrate", "up", "--set", set, "--db", r.owner)
	}
}

// grantBlock runs a file of testdata/grants.
func (r *retentionDB) grantBlock(t *testing.T, postgresID, mysqlID string) {
	t.Helper()
	id := map[string]string{"postgres": postgresID, "mysql": mysqlID}[r.dialect]
	if id == "" {
		return
	}
	for _, statement := range doctest.Statements(fixedGrants(t, id)) {
		r.exec(t, r.names.Replace(statement))
	}
}

// grant gives the relay privileges on individual tables.
func (r *retentionDB) grant(t *testing.T, privileges string, tables ...string) {
	t.Helper()
	if r.dialect == "sqlite" {
		return
	}
	for _, table := range tables {
		r.exec(t, r.names.Replace("grant "+privileges+" on "+table+" to shop_relay"))
	}
}

func (r *retentionDB) grantStateTables(t *testing.T, prefix string) {
	t.Helper()
	for _, name := range []string{"sources", "leases", "relays", "claims", "exceptions", "done", "rates"} {
		r.grant(t, "select, insert, update, delete", prefix+name)
	}
}

func (r *retentionDB) allowRetention(t *testing.T) {
	t.Helper()
	r.migrate(t, "ops")
	r.grantBlock(t, "postgres-retention", "mysql-retention")
	r.grantBlock(t, "postgres-audit", "mysql-audit")
}

// config writes a file with the given keys in the retention block, or without the block.
// ARCHIVE stands for a directory archive.
func (r *retentionDB) config(t *testing.T, retention string) string {
	t.Helper()
	database := fmt.Sprintf("%s: {dsn: %q}", r.dialect, r.relay)
	if path, ok := strings.CutPrefix(r.relay, "sqlite:"); ok {
		database = fmt.Sprintf("sqlite: {path: %q}", path)
	}
	if retention != "" {
		if !strings.Contains(retention, "busy_percent") {
			retention += ", busy_percent: 100"
		}
		retention = strings.Replace(retention, "ARCHIVE", fmt.Sprintf("archive: {dir: %q}", r.archiveDir), 1)
		retention = "retention: {every: 1s, max_latency: unlimited, " + retention + "}"
	}
	return writeConfig(t, fmt.Sprintf(`
listen: 127.0.0.1:0
metrics: {database_every: 1s}
destinations: [%s]
sources:
- name: shop
  %s
  %s
  %s
`, r.destinations, database, r.mapping, retention))
}

// publish adds and delivers n events, and waits until they are one second old.
func (r *retentionDB) publish(t *testing.T, n int) {
	t.Helper()
	enqueue(t, r.owner, n)
	p := startRetentionRelay(t, r.config(t, ""))
	p.waitForMetric(t, "events_total", float64(n))
	waitForExpiry(t, r.config(t, "published: 1s"), n)
	p.stop(t)
}

func waitForExpiry(t *testing.T, file string, rows int) {
	t.Helper()
	testkit.Until(t, "the rows expire", func() bool {
		return cleanupJSON(t, "run", "--dry-run", "-c", file).Runs[0].Deleted == int64(rows)
	})
}

func cleanupJSON(t *testing.T, args ...string) (view retention.CleanupView) {
	t.Helper()
	runInto(t, &view, append([]string{"cleanup"}, args...)...)
	return view
}

// wantFailure checks a command's exit code and that its error contains want.
func wantFailure(t *testing.T, code int, want string, args ...string) {
	t.Helper()
	if got, said := tell(t, args...); got != code || !strings.Contains(said, want) {
		t.Fatalf("%v: want exit %d and %q, got exit %d:\n%s", args, code, want, got, said)
	}
}

// wantArchived checks the number of distinct payloads in the archives of the file's first job.
func (r *retentionDB) wantArchived(t *testing.T, file string, want int) {
	t.Helper()
	c, err := alldrivers.Link(config.Load(file))
	if err != nil {
		t.Fatal(err)
	}
	src := drivers.CleanupJobs(c, c.Sources[0])[0].Source
	a, err := drivers.OpenArchive(src, src.Retention.Archive, r.db)
	if err != nil {
		t.Fatal(err)
	}
	names, err := a.List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	payloads := map[string]bool{}
	_, err = a.Restore(t.Context(), names, func(e store.Retained) error {
		payloads[string(e.Record.Payload)] = true
		return nil
	})
	if err != nil || len(payloads) != want {
		t.Fatalf("%d archived payloads, want %d: %v", len(payloads), want, err)
	}
}

type retentionRelay struct {
	*process
	url string
}

func startRetentionRelay(t *testing.T, file string) retentionRelay {
	t.Helper()
	p := start(t, "run", "-c", file)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.said())
		}
	})
	return retentionRelay{p, "http://" + p.wait(t, `msg=relaying .*address=(\S+)`)}
}

func (p retentionRelay) stop(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK {
		t.Fatalf("exit %d", code)
	}
}

// metric returns the sum of all series of a metric.
func (p retentionRelay) metric(t *testing.T, name string) (sum float64) {
	t.Helper()
	_, page := get(t, p.url+"/metrics")
	for _, m := range regexp.MustCompile(`(?m)^outrider_`+name+`\{.*\} (\S+)$`).FindAllStringSubmatch(page, -1) {
		value, err := strconv.ParseFloat(m[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		sum += value
	}
	return sum
}

func (p retentionRelay) waitForMetric(t *testing.T, name string, atLeast float64) {
	t.Helper()
	testkit.Until(t, fmt.Sprint(name, " reaches ", atLeast), func() bool { return p.metric(t, name) >= atLeast })
}
