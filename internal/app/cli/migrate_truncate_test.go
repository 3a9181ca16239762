package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/migration"
	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// eachEmptyDatabase uses only the kind short in the short form.
func eachEmptyDatabase(t *testing.T, short string, test func(t *testing.T, dsn string, db *retentionDB)) {
	t.Helper()
	onKinds(t, testkit.Form([]string{short}, []string{"postgres", "mysql", "sqlite"}), func(t *testing.T, kind string) {
		dsn, db := emptyDatabases[kind](t), &retentionDB{}
		db.connect(t, dsn)
		test(t, dsn, db)
	})
}

func TestTruncate(t *testing.T) {
	t.Parallel()
	eachEmptyDatabase(t, "postgres", func(t *testing.T, dsn string, db *retentionDB) {
		t.Helper()
		truncate := []string{"migrate", "truncate", "--db", dsn, "--yes"}
		deliverOne := func() {
			t.Helper()
			enqueue(t, dsn, 1)
			log := filepath.Join(t.TempDir(), "events")
			relay := start(t, "dev", "--db", dsn, "--to", "log:"+log)
			testkit.Until(t, "the event is delivered", func() bool {
				text, _ := os.ReadFile(log) // the relay creates it
				return strings.Count(string(text), "\n") == 1
			})
			wantFailure(t, exitFailed, "is running", truncate...)
			relay.signal(t, os.Interrupt)
			relay.end(t)
		}
		db.exec(t, "create table orders (id int)")
		wantFailure(t, exitFailed, "no tables to empty", truncate...)
		mustRun(t, "migrate", "up", "--set", "stream,tasks", "--db", dsn)
		wantFailure(t, exitMigrate, "", "migrate", "status", "--set", "all", "--db", dsn)
		mustRun(t, "migrate", "up", "--set", "all,rows", "--db", dsn)
		deliverOne()
		db.exec(t, "insert into outbox_tasks (task_type) values ('mail')")
		db.exec(t, "insert into inbox_events (consumer, event_id) values ('billing', '1')")
		wantFailure(t, exitFailed, "--yes", truncate[:4]...)
		db.wantCount(t, "outbox_events", 1)

		var done migration.TruncateView
		if err := json.Unmarshal([]byte(mustRun(t, append(truncate, "-o", "json")...)), &done); err != nil || len(done.Repaired) > 0 {
			t.Fatalf("%+v (error %v)", done, err)
		}
		for _, table := range append(done.Tables, "outbox_events", "outbox_tasks", "inbox_events", "outbox_leases") {
			db.wantCount(t, table, 0)
		}
		deliverOne()

		// A test suite empties every table.
		all := slices.Concat(done.Tables, []string{"outbox_migrations"})
		if strings.HasPrefix(dsn, "postgres") {
			db.exec(t, "truncate outbox_source, outbox_server, "+strings.Join(all, ", ")+" restart identity")
		}
		for _, table := range all {
			db.exec(t, "delete from "+table)
		}
		wantFailure(t, exitFailed, "outrider migrate truncate --db", "status", "--db", dsn)
		if got := mustRun(t, truncate...); strings.Count(got, "restored") != 5 {
			t.Errorf("want five repaired sets:\n%s", got)
		}
		mustRun(t, "migrate", "status", "--set", "all,rows", "--db", dsn)
		deliverOne()
	})
}

func TestTruncateKeepsApplicationTables(t *testing.T) {
	t.Parallel()
	eachEmptyDatabase(t, "mysql", func(t *testing.T, dsn string, db *retentionDB) {
		t.Helper()
		tables := []string{"outbox_events", "outbox_tasks", "inbox_events"}
		for _, table := range tables {
			db.exec(t, "create table "+table+" (consumer varchar(9), event_id varchar(9), handled_at int)")
			db.exec(t, "insert into "+table+" (consumer) values ('own')")
		}
		mustRun(t, "migrate", "up", "--set", "rows", "--db", dsn)
		db.exec(t, "delete from outbox_migrations")
		mustRun(t, "migrate", "truncate", "--yes", "--db", dsn)
		for _, table := range tables {
			db.wantCount(t, table, 1)
		}
		mustRun(t, "migrate", "status", "--set", "rows", "--db", dsn)
	})
}

func TestTruncateWhileWorkersRun(t *testing.T) {
	t.Parallel()
	eachEmptyDatabase(t, "postgres", func(t *testing.T, dsn string, db *retentionDB) {
		t.Helper()
		s := newWorkerSetup(t, dsn, "", "")
		mustRun(t, "migrate", "up", "-c", s.file)
		worker := startRetentionRelay(t, s.file)
		s.status.Store(http.StatusUnprocessableEntity) // retention keeps FAILED tasks
		for range 2 {
			db.exec(t, "insert into outbox_tasks (task_type, unique_key) values ('mail', 'same')")
			testkit.Until(t, "the worker has run the task", func() bool { return db.count(t, "outbox_tasks where status = 'FAILED'") == 1 })
			mustRun(t, "migrate", "truncate", "--yes", "-c", s.file)
			db.wantCount(t, "outbox_tasks", 0)
		}
		worker.stop(t)
	})
}

func TestTruncateRepairsEveryVersion(t *testing.T) {
	t.Parallel()
	eachEmptyDatabase(t, "sqlite", func(t *testing.T, dsn string, db *retentionDB) {
		t.Helper()
		for _, set := range []string{"stream", "rows", "tasks", "inbox", "ops"} {
			for status := (migration.StatusView{Newest: 1}); status.Version < status.Newest; {
				version := status.Version + 1
				mustRun(t, "migrate", "up", "--set", set, "--to", strconv.Itoa(version), "--db", dsn)
				db.exec(t, "delete from outbox_migrations")
				mustRun(t, "migrate", "truncate", "--yes", "--db", dsn)
				said := callWithin(t.Context(), nil, "migrate", "status", "--set", set, "-o", "json", "--db", dsn)
				if err := json.NewDecoder(strings.NewReader(said[max(0, strings.Index(said, "{")):])).Decode(&status); err != nil || status.Version != version {
					t.Fatalf("set %s: want version %d (error %v):\n%s", set, version, err, said)
				}
			}
		}
	})
}

func TestTruncateWithForeignKey(t *testing.T) {
	t.Parallel()
	eachEmptyDatabase(t, "mysql", func(t *testing.T, dsn string, db *retentionDB) {
		t.Helper()
		if strings.HasPrefix(dsn, "sqlite") {
			return // the command's connections do not enforce foreign keys
		}
		mustRun(t, "migrate", "up", "--set", "tasks", "--db", dsn)
		db.exec(t, "create table invoices (task bigint, foreign key (task) references outbox_tasks (id))")
		db.exec(t, "insert into outbox_tasks (task_type) values ('mail')")
		db.exec(t, "insert into invoices select id from outbox_tasks")
		wantFailure(t, exitFailed, "hint: a table of the application has a foreign key", "migrate", "truncate", "--yes", "--db", dsn)
		db.wantCount(t, "outbox_tasks", 1)
	})
}

func TestTruncateHelpOmitsTasks(t *testing.T) {
	t.Parallel()
	if got := mustRun(t, "migrate", "truncate", "--help"); strings.Contains(got, "--tasks") || !strings.Contains(got, "--yes") {
		t.Errorf("want --yes and no --tasks:\n%s", got)
	}
}

func TestAllSetsAndTruncateWithApplicationTable(t *testing.T) {
	t.Parallel()
	for name, source := range map[string]string{
		"postgres/adopted": `postgres: {dsn: %q, schema: Own}, table: {name: orders, payload: payload, status: {}}`,
		"mysql/adopted":    `mysql: {dsn: %q}, table: {name: orders, payload: payload, status: {}}`,
		"postgres/trigger": `postgres: {dsn: %q, schema: Own}, capture: trigger, table: {name: orders, payload: payload}`,
		"postgres/log":     `postgres: {dsn: %q, schema: Own}, capture: log, table: {name: orders, payload: payload}`,
		"mysql/trigger":    `mysql: {dsn: %q}, capture: trigger, table: {name: orders, payload: payload}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if other := map[string]string{"mysql/adopted": "postgres/adopted", "postgres/trigger": "mysql/trigger"}[name]; other != "" {
				testkit.FullOnly(t, other)
			}
			create, db := testdb.Postgres, &retentionDB{}
			if strings.HasPrefix(name, "mysql") {
				create = testdb.MySQL
			} else if name == "postgres/log" {
				create = func(t testing.TB) string { t.Helper(); return capturetest.NewCluster(t).DSN("postgres") }
			}
			dsn := create(t)
			db.connect(t, dsn)
			db.exec(t, "create table orders (id bigint primary key, payload text, status varchar(20) not null default 'PENDING')")
			for id := range 2 {
				log := filepath.Join(t.TempDir(), "events")
				file := writeConfig(t, fmt.Sprintf("listen: \"off\"\nsources: [{name: shop, "+source+"}]\ndestinations: [{name: out, log: {file: %q}}]", dsn, log))
				db.exec(t, fmt.Sprintf(`insert into orders (id, payload) values (%d, '"order-%[1]d"')`, id+1))
				if id == 0 {
					mustRun(t, "migrate", "up", "--set", "all", "-c", file)
				}
				mustRun(t, "migrate", "status", "--set", "all", "-c", file)
				relay := start(t, "run", "-c", file)
				testkit.Until(t, "the new row is delivered", func() bool {
					text, _ := os.ReadFile(log) // the relay creates it
					return strings.Contains(string(text), fmt.Sprint("order-", id+1))
				})
				relay.signal(t, os.Interrupt)
				relay.end(t)
				mustRun(t, "migrate", "truncate", "--yes", "-c", file)
				db.wantCount(t, "orders", id+1)
			}
		})
	}
}
