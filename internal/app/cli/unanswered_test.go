package cli

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestMissingKeysAreReportedAndStopTheStart(t *testing.T) {
	t.Parallel()
	r := &redriveDB{retentionDB: newRetentionDB(t, "sqlite"), t: t}
	r.migrate(t, "rows", "ops")
	r.exec(t, `create table events (id text primary key, ref text, payload text, status text, created_at timestamp);
		insert into events values ('a', 'k', 'x', 'PENDING', '2020-01-01 00:00:00')`)
	r.destinations = `{name: orders, log: {}}`
	r.mapping = `table: {name: events, aggregate_id: ref, payload: payload, created_at: created_at, status: {}, where: "ref <> ''"}`
	r.on = []string{"-c", r.config(t, "published: 7d")}
	for _, line := range []string{"add to the mapping: zone: UTC", "order: [created_at]"} {
		r.expect(exitFailed, line, "run")
		r.expect(exitFailed, line, "config", "validate")
		r.expect(exitFailed, line, "adopt", "--check", "--table", "events")
	}
	wantFindings(t, "config-invalid adopted-no-discarded", r.on...)
	r.expect(exitOK, "PENDING", "list", "--state", "pending")
	r.wantCount(t, "events where status = 'PENDING'", 1)
}

func TestDiscardWritesPublishedOnlyIfAsked(t *testing.T) {
	t.Parallel()
	r := &redriveDB{retentionDB: newRetentionDB(t, "sqlite"), t: t}
	r.migrate(t, "rows", "ops")
	r.exec(t, `create table events (id integer primary key autoincrement, payload text, status text default 'FAILED');
		insert into events (id) values (1), (2), (3), (4)`)
	r.destinations = `{name: orders, log: {}}`
	r.mapping = `table: {name: events, payload: payload, status: {failed: FAILED}}`
	unanswered := []string{"-c", r.config(t, "")}
	r.on = unanswered
	all := []string{"skip", "--all", "--destination", "orders", "--yes"}
	for _, command := range [][]string{{"skip", "1"}, all, {"discard", "--all", "--dry-run"}} {
		r.expect(exitRefused, "--as-published", command...)
	}
	r.wantCount(t, "events where status = 'FAILED'", 4)

	r.run(exitOK, "skip", "1", "--as-published")
	r.run(exitOK, "discard", "--reason", "test", "--token", r.token("discard", "--where", "row:2", "--as-published"))
	r.mapping = `table: {name: events, payload: payload, status: {failed: FAILED, discarded: PUBLISHED}}`
	r.on = []string{"-c", r.config(t, "")}
	r.run(exitOK, "skip", "3")
	r.on = unanswered
	r.run(exitOK, append(all, "--as-published")...)
	r.wantCount(t, "events where status = 'PUBLISHED'", 4)
}

func TestCaptureRequiresZoneAndOrder(t *testing.T) {
	t.Parallel()
	for dialect, x := range map[string]struct {
		create  func(testing.TB) string
		columns string
	}{
		"postgres": {testdb.Postgres, `id text collate "en-x-icu" primary key, due timestamp`},
		"mysql":    {testdb.MySQL, `id varchar(27) primary key, due datetime`},
	} {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			dsn := x.create(t)
			r := &redriveDB{retentionDB: &retentionDB{dialect: dialect, owner: dsn, relay: dsn, destinations: `{name: orders, log: {}}`}, t: t}
			r.connect(t, dsn)
			r.exec(t, `create table app (`+x.columns+`, ref varchar(9) default 'k', body text)`)
			r.exec(t, `insert into app (id) values ('a'), ('B')`)
			migrateUp := func(keys string, code int, want string) {
				r.mapping = "capture: trigger\n  table: {name: app, aggregate_id: ref, type: id, payload: body, available_at: due" + keys + "}"
				r.on = []string{"-c", r.config(t, "")}
				r.expect(code, want, "migrate", "up")
			}
			migrateUp("", exitFailed, "add to the mapping: zone: UTC")
			migrateUp(", zone: UTC", exitFailed, "order: [id]")
			r.wantCount(t, "outbox_events", 0)
			migrateUp(", zone: UTC, order: [id]", exitOK, "copied 2")
			r.wantCount(t, "outbox_events one, outbox_events two where one.event_type = 'B' and two.event_type = 'a' and one.id < two.id", 1)
		})
	}
}

func TestUnloggedNativeOutboxStopsTheStart(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	r := &redriveDB{retentionDB: &retentionDB{dialect: "postgres", owner: dsn, relay: dsn, destinations: `{name: orders, log: {}}`}, t: t}
	r.connect(t, dsn)
	r.on = []string{"-c", r.config(t, "")}
	r.run(exitOK, "migrate", "up")
	r.exec(t, `do $$ begin execute format('alter table %s set unlogged', coalesce(
		(select min(inhrelid::regclass::text) from pg_inherits where inhparent = 'outbox_events'::regclass), 'outbox_events')); end $$`)
	r.expect(exitFailed, "set logged", "run")
}

func TestMySQLOutboxWithoutTransactionsStopsTheStart(t *testing.T) {
	t.Parallel()
	for _, sets := range []string{"stream", "stream,positions"} {
		dsn := testdb.MariaDB(t) // MySQL itself refuses MyISAM for this table
		r := &redriveDB{retentionDB: &retentionDB{dialect: "mysql", owner: dsn, relay: dsn, destinations: `{name: orders, log: {}}`}, t: t}
		r.connect(t, dsn)
		for set := range strings.SplitSeq(sets, ",") {
			mustRun(t, "migrate", "up", "--db", dsn, "--set", set)
		}
		r.on = []string{"-c", r.config(t, "")}
		r.exec(t, `alter table outbox_events engine = MyISAM`)
		r.expect(exitFailed, "from: innodb; to: myisam", "run")
	}
}
