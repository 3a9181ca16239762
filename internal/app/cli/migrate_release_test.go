package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const (
	ordersTable   = "create table orders (id bigint primary key, payload text, status varchar(20) not null default 'PENDING')"
	ordersMapping = "table: {name: orders, payload: payload, status: {}, type: =Placed}"
)

func TestRollbackKeepsTheRecordOfSupersededTasks(t *testing.T) {
	t.Parallel()
	eachEmptyDatabase(t, "postgres", func(t *testing.T, dsn string, db *retentionDB) {
		t.Helper()
		mustRun(t, "migrate", "up", "--set", "all", "--db", dsn)
		db.exec(t, `insert into outbox_tasks (task_type, status, failed_key, superseded) values
			('Charge', 'FAILED', 'recorded', true), ('Charge', 'FAILED', 'paid', false), ('Charge', 'FAILED', 'alone', false), ('Mail', 'FAILED', 'paid', false)`)
		db.exec(t, `insert into outbox_tasks (task_type, status, unique_key) values ('Charge', 'DONE', 'paid')`)
		applied := db.count(t, "outbox_migrations")
		down := []string{"migrate", "down", "--release", "0.9.0", "--db", dsn}

		said := callWithin(t.Context(), nil, down...)
		advice := regexp.MustCompile(`outrider discard --tasks --where '(state:failed row:1,2)' --dry-run --db `).FindStringSubmatch(said)
		if advice == nil || !strings.Contains(said, "nothing was changed") {
			t.Fatalf("unexpected output:\n%s", said)
		}
		db.wantCount(t, "outbox_migrations", applied)
		wantFailure(t, exitFailed, "a redrive would run those too", "migrate", "down", "--set", "tasks", "--to", "2", "--db", dsn)

		var preview struct{ Token string }
		runInto(t, &preview, "discard", "--tasks", "--where", advice[1], "--dry-run", "--db", dsn)
		mustRun(t, "discard", "--tasks", "--token", preview.Token, "--reason", "rollback", "--db", dsn)
		wantOutput(t, mustRun(t, down...), "tasks: removed", " outcomes", "stream: removed", "ops: removed 0008")
		db.wantCount(t, "outbox_tasks where status = 'FAILED' and unique_key is not null", 2)

		wantOutput(t, wantExit(t, exitMigrate, "migrate", "status", "--db", dsn), "outrider migrate up --release 0.10.0 --db ")
		wantOutput(t, mustRun(t, "migrate", "up", "--release", "v0.10.0", "--db", dsn), " batches", " matches")
		wantOutput(t, mustRun(t, "migrate", "status", "--db", dsn), "stream: version ", "tasks: version ", "inbox: version ", "0008 listeners: not applied")
	})
}

func TestRollbackStopsNoRunningRelay(t *testing.T) {
	t.Parallel()
	r := &retentionDB{dialect: "postgres", owner: testdb.Postgres(t)}
	r.connect(t, r.owner)
	mustRun(t, "migrate", "up", "--set", "all", "--db", r.owner)
	applied := r.count(t, "outbox_migrations")
	file := writeConfig(t, fmt.Sprintf("sources: [{name: s, postgres: {dsn: %q}}]\ndestinations: [{name: a, log: {}}]", r.owner))
	defer startRetentionRelay(t, file).stop(t)
	testkit.Until(t, "the relay has registered", func() bool { return r.count(t, "outbox_relays") > 0 })

	wantFailure(t, exitFailed, "cannot run on the tables of release 0.9.0", "migrate", "down", "--release", "0.9.0", "-c", file)
	r.wantCount(t, "outbox_migrations", applied)

	oneSet := mustRun(t, "migrate", "down", "--release", "0.10.0", "--set", "tasks", "-c", file)
	wantOutput(t, oneSet, "tasks: removed 0005", "to revert the other sets: outrider migrate down --release 0.10.0 -c ")
	wantOutput(t, mustRun(t, "migrate", "down", "--release", "0.10.0", "-c", file), "ops: removed 0008", "next: start release 0.10.0")
}

func TestMigrateUpCreatesNoSecondOutboxUnasked(t *testing.T) {
	t.Parallel()
	dsn := testdb.Postgres(t)
	mustRun(t, "migrate", "up", "--set", "tasks", "--release", "0.10.0", "--db", dsn, "--schema", "outrider")
	for _, command := range []string{"up", "up --set tasks", "up --release 0.10.0", "down --release 0.10.0"} {
		wantFailure(t, exitFailed, "add --schema outrider", append([]string{"migrate"}, append(strings.Fields(command), "--db", dsn)...)...)
	}
	mustRun(t, "migrate", "up", "--set", "inbox", "--db", dsn)
	mustRun(t, "migrate", "up", "--db", dsn, "--schema", "tenant")
	mustRun(t, "migrate", "up", "--db", dsn, "--schema", "public")
	wantOutput(t, mustRun(t, "migrate", "up", "--db", dsn), "nothing to do")

	upgraded := mustRun(t, "migrate", "up", "--embedded", "--force", "--db", dsn, "--schema", "outrider")
	if !strings.HasPrefix(upgraded, "tasks: applied 0005 guard\nnext: deploy") {
		t.Errorf("an application without events got:\n%s", upgraded)
	}
	mustRun(t, "migrate", "status", "--embedded", "--db", dsn, "--schema", "outrider")
}

func TestMigrateStatusIsTheGateOfAStart(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			dsn := emptyDatabases[kind](t)
			execute(t, dsn, ordersTable)
			one := createOnlyConfig(t, kind, dsn, ordersMapping, "{name: a, log: {}}")
			two := createOnlyConfig(t, kind, dsn, ordersMapping+", operations: {}", twoDestinations)
			wantOutput(t, wantExit(t, exitMigrate, "migrate", "status", "-c", one), "rows: there is no outbox")
			mustRun(t, "migrate", "up", "-c", one)
			mustRun(t, "migrate", "status", "-c", one)
			r := &retentionDB{dialect: kind}
			r.connect(t, dsn)
			r.wantCount(t, "outbox_row_sources", 0)

			wantOutput(t, wantExit(t, exitMigrate, "migrate", "status", "-c", two), "stream of the copies: there is no outbox")
			mustRun(t, "migrate", "up", "-c", two)
			wantOutput(t, mustRun(t, "migrate", "status", "-c", two), "rows: version ", "ops: version ", "stream of the copies: version ", "ops of the copies: version ")

			for reason, file := range map[string]string{
				`serves "a", not "renamed"`: createOnlyConfig(t, kind, dsn, ordersMapping, "{name: renamed, log: {}}"),
				"is required":               createOnlyConfig(t, kind, dsn, "table: {name: orders, payload: payload, delivered: note, type: =Placed}", "{name: a, log: {}}"),
				"absent":                    createOnlyConfig(t, kind, dsn, strings.Replace(ordersMapping, "payload: payload", "payload: absent", 1), "{name: a, log: {}}"),
			} {
				wantFailure(t, exitFailed, reason, "migrate", "status", "-c", file)
				wantFailure(t, exitFailed, reason, "run", "-c", file)
			}

			application := []string{"--embedded", "--db", dsn, "-c", writeConfig(t, fmt.Sprintf("sources: [{name: shop, %s}]", ordersMapping))}
			on := func(command string) []string { return append(strings.Fields(command), application...) }
			wantOutput(t, mustRun(t, on("migrate down --release 0.10.0")...), "rows: removed 0004", "ops of the copies: removed 0008")
			wantOutput(t, mustRun(t, on("migrate status")...), "ops of the copies: version 7", " --embedded")
			wantOutput(t, mustRun(t, on("migrate up")...), "rows: applied 0004", "ops of the copies: applied 0008")

			wantOutput(t, mustRun(t, "migrate", "down", "--release", "0.10.0", "--db", dsn), "ops of the copies: removed 0008")
			wantOutput(t, mustRun(t, "migrate", "status", "--db", dsn), "ops of the copies: version 7", "--set rows,ops")
		})
	}
}

func TestMigrateStatusChecksTheLoginOfTheFile(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "mysql", func(t *testing.T, g *grantedDB) {
		g.migrate(t, "all")
		g.apply([]string{"--db", g.owner}, grants.Relay)
		g.apply([]string{"--db", g.owner, "--with", "tasks"}, grants.Worker, grants.Viewer)
		status := func(role grants.Role, work string) []string {
			return []string{"migrate", "status", "-c", writeConfig(t, fmt.Sprintf("sources: [{name: s, %s: {dsn: %q}}]\n%s", g.dialect, g.dsn(role), work))}
		}
		const workers = "workers: [{name: w, url: 'https://worker.invalid'}]"
		if out := mustRun(t, status(grants.Relay, "destinations: [{name: a, log: {}}]")...); strings.Contains(out, "drift") {
			t.Errorf("tables that the relay does not use are reported as changed:\n%s", out)
		}
		mustRun(t, status(grants.Worker, workers)...)
		wantFailure(t, exitFailed, "would not start", status(grants.Viewer, workers)...)
	})
}

func TestMigrateUpDefersForWorkersThatCannotReport(t *testing.T) {
	t.Parallel()
	dsn := emptyDatabases["sqlite"](t)
	mustRun(t, "migrate", "up", "--set", "rows", "--release", "0.10.0", "--db", dsn)
	wantOutput(t, mustRun(t, "migrate", "up", "--set", "rows", "--db", dsn), "deferred fingerprints, because workers cannot report")
	wantOutput(t, mustRun(t, "migrate", "up", "--set", "rows", "--force", "--db", dsn), "applied 0004")
}

func TestMigrateSQLFromARelease(t *testing.T) {
	t.Parallel()
	script := mustRun(t, "migrate", "sql", "--dialect", "postgres", "--set", "all", "--from", "0.10.0")
	if got := regexp.MustCompile(`-- Version \d+: \w+`).FindAllString(script, -1); fmt.Sprint(got) != "[-- Version 5: guard -- Version 8: listeners]" {
		t.Errorf("the script has %q", got)
	}
}
