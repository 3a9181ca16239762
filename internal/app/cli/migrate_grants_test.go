package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// grantedDB is a database with one user per role, whose only privileges come from migrate grants.
type grantedDB struct {
	*retentionDB
	t     *testing.T
	admin *url.URL
}

// onGrantedDatabases uses only the kind short in the short form.
func onGrantedDatabases(t *testing.T, short string, test func(*testing.T, *grantedDB)) {
	t.Helper()
	onKinds(t, testkit.Form([]string{short}, []string{"postgres", "mysql", "mariadb"}), func(t *testing.T, kind string) {
		test(t, newGrantedDB(t, kind, emptyDatabases[kind](t)))
	})
}

func newGrantedDB(t *testing.T, kind, dsn string) *grantedDB {
	t.Helper()
	g := &grantedDB{t: t, retentionDB: &retentionDB{dialect: strings.Replace(kind, "mariadb", "mysql", 1),
		destinations: `{name: orders, log: {}, routes: [{match: "aggregate_id:key-0", to: x}], from: earliest}`}}
	var err error
	g.admin, err = url.Parse(dsn)
	g.check(err)
	g.connect(t, g.admin.String())
	g.createUsers()
	g.owner = g.dsn(grants.Owner)
	g.apply([]string{"--db", g.owner}, grants.Owner)
	return g
}

func (g *grantedDB) check(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *grantedDB) createUsers() {
	create, drop := "create user %s identified by 'first-password'", "drop user %s"
	if g.dialect == "postgres" {
		create, drop = "create user %s password 'first-password'", "drop owned by %[1]s cascade; drop user %[1]s"
		g.exec(g.t, "revoke all on database "+g.admin.Path[1:]+" from public; revoke all on schema public from public")
	}
	for _, role := range grants.Roles() {
		g.exec(g.t, fmt.Sprintf(create, g.user(role)))
		g.t.Cleanup(func() { g.exec(g.t, fmt.Sprintf(drop, g.user(role))) })
	}
}

func (g *grantedDB) user(role grants.Role) string {
	return string(role) + g.admin.Path[len(g.admin.Path)-12:]
}

func (g *grantedDB) dsn(role grants.Role) string {
	u := *g.admin
	u.User = url.UserPassword(g.user(role), "first-password")
	return u.String()
}

// apply runs the output of migrate grants.
func (g *grantedDB) apply(flags []string, roles ...grants.Role) {
	g.t.Helper()
	for _, role := range roles {
		flags = append(flags, "--role", string(role)+"="+g.user(role))
	}
	for line := range strings.Lines(mustRun(g.t, append([]string{"migrate", "grants"}, flags...)...)) {
		if strings.HasPrefix(line, "grant ") {
			g.exec(g.t, line)
		}
	}
}

// as returns a connection and a command runner for role.
func (g *grantedDB) as(role grants.Role, retention string) *redriveDB {
	r := *g.retentionDB
	r.relay = g.dsn(role)
	r.connect(g.t, r.relay)
	return &redriveDB{retentionDB: &r, t: g.t, on: []string{"-c", r.config(g.t, retention)}}
}

func (g *grantedDB) run(as *redriveDB, commands ...string) {
	g.t.Helper()
	for _, command := range commands {
		g.wantNoDenial(as.run(exitOK, strings.Fields(command)...))
	}
}

func (g *grantedDB) wantNoDenial(output string) {
	g.t.Helper()
	if strings.Contains(output, "denied") || strings.Contains(output, "privileges-missing") {
		g.t.Errorf("a privilege is missing:\n%s", output)
	}
}

func (g *grantedDB) wantDenied(role grants.Role, statement string) {
	g.t.Helper()
	if _, err := g.as(role, "").db.Exec(statement); err == nil || !strings.Contains(err.Error(), "denied") {
		g.t.Errorf("%s as %s: %v", statement, role, err)
	}
}

// operate delivers row 1 and fails rows 2 to 4, and then runs the commands of viewers and operators.
func (g *grantedDB) operate(withOps bool) {
	viewer, operator := g.as(grants.Viewer, ""), g.as(grants.Operator, "")
	p := startRetentionRelay(g.t, g.as(grants.Relay, "").on[1])
	testkit.Until(g.t, "three events fail", func() bool { return strings.Count(viewer.run(exitOK, "list", "--state", "failed"), "no_target") == 3 })
	g.run(viewer, "status", "show 2", "explain 2", "failures")
	viewer.expect(exitFailed, "(latest)", "migrate", "status") // it reads the versions, but a relay could not start with this login
	g.run(g.as(grants.Relay, ""), "migrate status")
	viewer.expect(exitFailed, "denied", "skip", "2")
	g.run(operator, "skip 2")
	if withOps {
		operator.perform("redrive", "--where", "id:3", "--reroute", "elsewhere")
		g.run(operator, "pause orders --reason test", "resume orders")
		g.run(viewer, "audit verify", "ops list")
		g.wantDenied(grants.Relay, "delete from outbox_audit")
	}
	g.run(operator, "retry 4")
	g.wantNoDenial(callWithin(g.t.Context(), nil, "doctor", "-c", g.as(grants.Relay, "").on[1]))
	p.stop(g.t)
	g.wantNoDenial(p.said())
}

// cleanUp grants and runs retention, which must leave two rows in table.
func (g *grantedDB) cleanUp(table string) {
	g.wantDenied(grants.Relay, "delete from "+table)
	operator := g.as(grants.Operator, "published: 1s, archive: {table: true}")
	g.apply(append(operator.on, "--with", "insert"), grants.Operator)
	waitForExpiry(g.t, operator.on[1], 2)
	g.run(operator, "cleanup run", "cleanup history", "archive list")
	g.wantCount(g.t, table, 2)
	p := startRetentionRelay(g.t, g.as(grants.Relay, "").on[1])
	operator.perform("replay", "--from-archive", "--destination", "orders", "--where", "key:key-0")
	p.stop(g.t)
}

func TestGrantsWithoutOptionalTables(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "postgres", func(t *testing.T, g *grantedDB) {
		g.migrate(t, "stream")
		g.apply([]string{"--db", g.owner}, grants.App, grants.Relay, grants.Operator, grants.Viewer)
		enqueue(t, g.dsn(grants.App), 4)
		g.wantDenied(grants.App, "select payload from outbox_events")
		g.operate(false)
		if g.dialect == "postgres" {
			mustRun(t, "retire", "orders", "--yes", "--db", g.dsn(grants.Operator))
			g.apply([]string{"--db", g.owner, "--with", "partitions"}, grants.Owner, grants.Relay)
			g.as(grants.Relay, "").exec(t, "alter table outbox_events detach partition outbox_events_p0")
		}
	})
}

func TestGrantsForOperations(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "mysql", func(t *testing.T, g *grantedDB) {
		g.migrate(t, "stream", "ops")
		g.apply([]string{"--db", g.owner, "--with", "ops"}, grants.App, grants.Relay, grants.Operator, grants.Viewer)
		enqueue(t, g.dsn(grants.App), 4)
		g.operate(true)
		g.cleanUp("outbox_events")
	})
}

func TestGrantsForAdoptedTable(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "mariadb", func(t *testing.T, g *grantedDB) {
		g.exec(t, `create table orders (id bigint primary key, customer varchar(20), body text, status varchar(20) default 'PENDING', sent_at timestamp null)`)
		g.mapping = `table: {name: orders, type: =Placed, aggregate_id: customer, payload: body, published_at: sent_at, status: {column: status, failed: FAILED, discarded: DISCARDED}}`
		g.migrate(t, "rows", "ops")
		app := g.as(grants.App, "")
		g.apply(append(app.on, "--with", "ops"), grants.App, grants.Relay, grants.Operator, grants.Viewer)
		app.exec(t, `insert into orders (id, customer, body) values (1, 'key-0', '1'), (2, 'b', '2'), (3, 'c', '3'), (4, 'd', '4')`)
		g.operate(true)
		g.cleanUp("orders")
	})
}

func (g *grantedDB) source(role grants.Role) *config.Source {
	c, err := alldrivers.Link(config.Adhoc(g.dsn(role), ""))
	g.check(err)
	return &c.Sources[0]
}

func (g *grantedDB) runTask() {
	t, src := g.t, g.source(grants.Worker)
	outbox, err := outrider.New(outrider.Config{Dialect: src.Dialect()})
	g.check(err)
	_, err = outbox.AddTasks(t.Context(), outrider.WithoutTransaction(g.as(grants.App, "").db), outrider.Task{Type: "mail", Payload: []byte("{}")})
	g.check(err)
	src.OfTasks()
	st, err := drivers.OpenStore(t.Context(), *src, slog.Default())
	g.check(err)
	defer st.Close()
	type taskStore interface {
		Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
	}
	tasks, err := st.(taskStore).Tasks(t.Context(), "mail", time.Minute)
	g.check(err)
	worker, err := task.New(task.Config{Tasks: tasks, SharedRate: 100, Do: func(context.Context, *store.Task) error { return nil }})
	g.check(err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { worker.Run(ctx) })
	testkit.Until(t, "the task is done", func() bool { return g.count(t, "outbox_tasks where status = 'DONE'") == 1 })
	testkit.Until(t, "the worker reports itself", func() bool { return g.count(t, "outbox_samples where tier = 2") == 1 })
	cancel()
	running.Wait()
	testkit.Until(t, "the worker removes its report", func() bool { return g.count(t, "outbox_samples where tier = 2") == 0 })
}

func TestGrantsForTasksAndInbox(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "postgres", func(t *testing.T, g *grantedDB) {
		g.migrate(t, "stream", "ops", "tasks", "inbox")
		relay := g.as(grants.Relay, "tasks: {done: 1s}, inbox: 1s")
		g.apply(relay.on, grants.Roles()...)
		g.runTask()
		g.run(g.as(grants.Viewer, ""), "status --tasks", "show 1 --tasks")
		g.wantDenied(grants.Worker, "select payload from outbox_events")
		g.wantDenied(grants.App, "select payload from outbox_tasks")

		box, err := inbox.NewWithConfig(inbox.Config{Dialect: g.source(grants.Consumer).Dialect()})
		g.check(err)
		tx, err := g.as(grants.Consumer, "").db.Begin()
		g.check(err)
		_, err = box.Once(t.Context(), tx, "billing", "event-1", func() error { return nil })
		_, cleanErr := box.Clean(t.Context(), tx, 30*24*time.Hour)
		g.check(errors.Join(err, cleanErr, tx.Commit()))

		p := startRetentionRelay(t, relay.on[1])
		p.waitForMetric(t, "cleanup_deleted_total", 2)
		p.stop(t)
		g.wantNoDenial(p.said())
	})
}

func TestGrantsArguments(t *testing.T) {
	t.Parallel()
	const postgres = "--db postgres://db.test/shop"
	for arguments, want := range map[string]string{
		postgres + "?search_path=Sales,public":         `grant insert on "sales".outbox_events to "outrider_app";`,
		postgres + "?options=-csearch_path%3Dsales":    `"sales".outbox_events`,
		postgres + " --tasks --schema jobs":            `"jobs".outbox_tasks to "outrider_worker"`,
		postgres + " --role viewer -o json":            `"user": "outrider_viewer"`,
		postgres + " --role shop_relay":                "unknown role",
		postgres + " --role relay=":                    "no user name",
		postgres + " --role app=a,app=b":               "given twice",
		postgres + " --with everything":                "must be one of",
		postgres + " --with partitions --role relay=r": "--role owner=USER",
		"--db mysql://db.test/shop --schema s":         "requires PostgreSQL",
		"--db sqlite:shop.db":                          "SQLite has no grants",
	} {
		if got := callWithin(t.Context(), nil, strings.Fields("migrate grants "+arguments)...); !strings.Contains(got, want) {
			t.Errorf("%s: want %q in:\n%s", arguments, want, got)
		}
	}
}
