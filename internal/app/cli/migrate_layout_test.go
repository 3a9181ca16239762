package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/ops"
)

// secondDestination returns the destination audit, and a function that counts its deliveries.
func secondDestination(t *testing.T) (destination string, delivered func() int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "audit.log")
	return ", {name: audit, from: earliest, log: {file: " + file + "}}", func() int {
		text, _ := os.ReadFile(file) // it is missing until the relay has started
		return strings.Count(string(text), "\n")
	}
}

// An outbox with least-privilege roles gets a second destination while its relay keeps running.
func TestAddingADestinationOnMySQL(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "mysql", "mariadb") {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			g := newGrantedDB(t, kind, emptyDatabases[kind](t))
			users := []grants.Role{grants.App, grants.Relay, grants.Operator, grants.Viewer}
			g.migrate(t, "all")
			g.apply([]string{"--db", g.owner, "--with", "ops,tasks,inbox"}, users...)
			enqueue(t, g.dsn(grants.App), 4)
			viewer, running := g.as(grants.Viewer, ""), g.as(grants.Relay, "")
			p := retentionRelay{process: start(t, "run", "--watch", "-c", running.on[1])}
			testkit.Until(t, "three events fail", func() bool { return strings.Count(viewer.run(exitOK, "list", "--state", "failed"), "no_target") == 3 })
			operator := g.as(grants.Operator, "")
			redrive := operator.token("redrive", "--where", "id:3", "--reroute", "elsewhere")
			g.run(operator, "pause orders --reason test", "redrive --token "+redrive+" --reason test --detach")

			audit, delivered := secondDestination(t)
			g.destinations += audit
			owner, relay := g.as(grants.Owner, ""), g.as(grants.Relay, "")
			relay.expect(exitOK, "is valid", "config", "validate")
			const fix = "migrate up --set positions"
			relay.expect(exitFailed, fix, "run")
			if got := callWithin(t.Context(), nil, "doctor", "-c", relay.on[1]); !strings.Contains(got, fix) {
				t.Errorf("doctor before the conversion:\n%s", got)
			}
			owner.expect(exitMigrate, "the stream layout is not installed", "migrate", "status")
			owner.expect(exitOK, "create table if not exists outbox_stream_leases", "migrate", "sql")
			owner.expect(exitOK, "needs the stream layout", "migrate", "up", "--set", "all")
			owner.expect(exitFailed, "PROCESS", "migrate", "up")
			g.wantCount(t, "outbox_leases", 1)

			g.apply(owner.on, grants.Owner)
			owner.expect(exitOK, "destination orders keeps its delivery state", "migrate", "up")
			owner.expect(exitOK, "nothing to do", "migrate", "up")
			g.apply(append(owner.on, "--with", "ops,tasks,inbox"), users...)
			p.wait(t, "(continuing on the stream layout)")
			g.check(os.Rename(relay.on[1], running.on[1]))
			testkit.Until(t, "audit has all events", func() bool { return delivered() == 4 })

			viewer, operator = g.as(grants.Viewer, ""), g.as(grants.Operator, "")
			viewer.expect(exitOK, "paused", "status")
			g.run(viewer, "show 2", "explain 2", "failures", "migrate status", "status --tasks", "ops list")
			g.run(operator, "resume orders", "skip 2")
			testkit.Until(t, "the redrive from before the conversion succeeds", func() bool {
				op := operator.operation(redrive)
				if op.State == ops.OperationPaused { // after repeated errors during a slow conversion
					g.run(operator, "ops resume "+redrive+" --reason converted --detach")
				}
				return op.Progress.Succeeded == 1
			})
			for _, role := range []grants.Role{grants.Viewer, grants.Operator, grants.Relay} {
				g.wantNoDenial(callWithin(t.Context(), nil, "doctor", "-c", g.as(role, "").on[1]))
			}
			p.stop(t)
			g.exec(t, "revoke process on *.* from "+g.user(grants.Relay))
			g.as(grants.Relay, "").expect(exitFailed, "lacks the PROCESS privilege", "doctor")
			g.exec(t, "grant process on *.* to "+g.user(grants.Relay))
			g.destinations = strings.TrimSuffix(g.destinations, audit)
			g.run(g.as(grants.Operator, ""), "retire audit --yes")
			g.cleanUp("outbox_events")
		})
	}
}

// A relay with --watch refuses the file with a second destination, and applies it after the conversion.
func TestWatchedFileGetsADestinationBeforeTheConversion(t *testing.T) {
	t.Parallel()
	g := newGrantedDB(t, "mysql", testdb.MySQL(t))
	g.migrate(t, "all")
	g.apply([]string{"--db", g.owner, "--with", "positions"}, grants.Owner)
	enqueue(t, g.owner, 2)
	running := g.as(grants.Owner, "")
	p := retentionRelay{process: start(t, "run", "--watch", "-c", running.on[1])}
	p.wait(t, "relaying")

	audit, delivered := secondDestination(t)
	g.destinations += audit
	g.check(os.Rename(g.as(grants.Owner, "").on[1], running.on[1]))
	p.wait(t, "reload failed")
	running.expect(exitOK, "to start a new destination, reload or restart them", "migrate", "up")
	testkit.Until(t, "audit has all events", func() bool { return delivered() == 2 })
	p.stop(t)
}

// The error for a user without the grants of the stream layout names all of its tables.
func TestMissingGrantsAfterTheConversion(t *testing.T) {
	t.Parallel()
	g := newGrantedDB(t, "mysql", testdb.MySQL(t))
	g.migrate(t, "all")
	g.apply([]string{"--db", g.owner, "--with", "ops"}, grants.Viewer)
	g.apply([]string{"--db", g.owner, "--with", "positions"}, grants.Owner)
	g.migrate(t, "positions")
	for _, table := range []string{"outbox_stream_gaps", "outbox_stream_leases", "outbox_stream_journal"} {
		g.as(grants.Viewer, "").expect(exitFailed, table+" to ", "status")
	}
}

func TestCaptureIntoAMySQLStream(t *testing.T) {
	t.Parallel()
	r := &retentionDB{dialect: "mysql", relay: testdb.MySQL(t), mapping: "capture: trigger\n  table: {name: orders, type: =Placed, aggregate_id: customer, payload: body}"}
	r.connect(t, r.relay)
	r.exec(t, `create table orders (id bigint primary key, customer varchar(20), body text)`)
	r.exec(t, `insert into orders values (1, 'a', '1')`)
	audit, delivered := secondDestination(t)
	r.destinations = "{name: orders, log: {}}" + audit
	file := r.config(t, "")
	mustRun(t, "migrate", "up", "-c", file)
	p := startRetentionRelay(t, file)
	r.exec(t, `insert into orders values (2, 'a', '2')`)
	testkit.Until(t, "both destinations have both rows", func() bool {
		return delivered() == 2 && strings.Count(mustRun(t, "list", "-c", file, "--state", "published"), "PUBLISHED") == 4
	})
	p.stop(t)
}
