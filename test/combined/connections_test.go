package combined

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/template"
	"time"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// layout is a source of testdata/connections.yaml, with the number of connections that hold a lock or sequence events.
type layout struct {
	name, kind, dialect string
	stream              bool
	dedicated           int
}

var (
	postgresStream  = layout{"postgres", native, "postgres", false, 1}
	postgresAdopted = layout{"postgres-adopted", adopted, "postgres", false, 1}
	mysqlRows       = layout{"mysql-rows", native, "mysql", false, 1}
	mysqlStream     = layout{"mysql-stream", native, "mysql", true, 2}
	mariadbAdopted  = layout{"mariadb-adopted", adopted, mariadb, false, 1}
)

// guest is a process with a destination, retention, the console and, unless its table is adopted, a worker.
type guest struct {
	*deployment
	layout
	maxConns  int
	leaseTTL  time.Duration
	onlyWatch bool // only the store's poll finds new events
	dsn       string
}

// eachLayout runs test on some layouts, and in the full form on all.
func eachLayout(t *testing.T, short []layout, test func(*testing.T, *guest)) {
	t.Helper()
	for _, l := range testkit.Form(short, []layout{postgresStream, postgresAdopted, mysqlRows, mysqlStream, mariadbAdopted}) {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			v := variant{Kind: l.kind, Dialect: l.dialect}
			d := &deployment{t: t, dir: t.TempDir(), webhook: newWebhook(t), db: newDatabase(t, v, "")}
			d.settings = settings{variant: d.db.variant, AdminPort: testdb.AssignedPort(t), MetricsPort: testdb.AssignedPort(t), Receiver: d.webhook.URL}
			d.writeFile("signing-key", "whsec_"+strings.Repeat("c2hvcDEy", 5))
			d.issueCredentials()
			test(t, &guest{deployment: d, layout: l, dsn: d.db.dsn(grants.Relay)})
		})
	}
}

// prepare writes the configurations, and creates the tables.
func (g *guest) prepare() {
	file, err := template.ParseFiles("testdata/connections.yaml")
	check(g.t, err)
	for _, role := range roles {
		values := struct {
			settings
			MaxConns                int
			LeaseTTL                time.Duration
			StreamLayout, OnlyWatch bool
		}{g.settings, g.maxConns, g.leaseTTL, g.stream, g.onlyWatch}
		if values.DSN = g.db.dsn(role); role == grants.Relay {
			values.DSN = g.dsn
		}
		var text strings.Builder
		check(g.t, file.Execute(&text, values))
		g.writeFile(string(role)+".yaml", patient.YAML(text.String()))
	}
	g.grant(grants.Owner)
	if g.kind == adopted {
		g.db.createApplicationTable()
	}
	g.run(grants.Owner, "migrate", "up")
	g.grant(grants.App, grants.Relay, grants.Operator, grants.Viewer)
}

// sessions returns the server's IDs of the process's connections.
func (g *guest) sessions() []int64 {
	query := `select id from information_schema.processlist where user = '%s' order by id`
	if g.db.Dialect == "postgres" {
		query = `select pid from pg_stat_activity where usename = '%s' order by pid`
	}
	rows, err := g.db.connect(superuser).Query(fmt.Sprintf(query, g.db.user(grants.Relay)))
	var ids []int64
	if err == nil {
		ids, err = sqldb.Collect(rows, sqldb.OneColumn[int64])
	}
	if err != nil {
		g.t.Error(err)
	}
	return ids
}

// countSessions samples until the result is called, which returns the most that were open at once. A
// session must be in two samples, because the server lists it for a moment after it was closed.
func (g *guest) countSessions() func() int {
	ctx, stop := context.WithCancel(g.t.Context())
	var sampling sync.WaitGroup
	most := 0
	sampling.Go(func() {
		for previous := g.sessions(); ctxtime.Sleep(ctx, 20*time.Millisecond); {
			current := g.sessions()
			most = max(most, len(slices.DeleteFunc(previous, func(id int64) bool { return !slices.Contains(current, id) })))
			previous = current
		}
	})
	g.t.Cleanup(sampling.Wait)
	return func() int {
		stop()
		sampling.Wait()
		return most
	}
}

// add enqueues n events and n tasks, whose references begin with prefix.
func (g *guest) add(prefix string, n int, tasks bool) {
	var events, jobs []string
	for i := range n {
		e := newEvent(fmt.Sprintf("%s-%d", prefix, i))
		events = append(events, fmt.Sprintf("('order', '%s', '%s', '%s', '%s')", e.ref, e.key, e.eventType, e.payload()))
		jobs = append(jobs, fmt.Sprintf("('%s', '%s')", e.eventType, e.payload()))
	}
	g.db.exec(grants.App, "insert into %s (aggregate_type, aggregate_id, event_key, event_type, payload) values %s", g.table(), strings.Join(events, ", "))
	if tasks && g.hasWorker() {
		g.db.exec(grants.App, "insert into outbox_tasks (task_type, payload) values %s", strings.Join(jobs, ", "))
	}
}

func (g *guest) hasWorker() bool { return g.kind == native }

func (g *guest) table() string {
	return map[string]string{native: "outbox_events", adopted: "shop_outbox"}[g.kind]
}

func (g *guest) count(table string) (n int) {
	check(g.t, g.db.connect(superuser).QueryRow(`select count(*) from `+table).Scan(&n))
	return n
}

// awaitReceipts waits until a path has accepted n messages, and checks that they differ.
func (g *guest) awaitReceipts(path string, n int) {
	g.t.Helper()
	if path == "/tasks" && !g.hasWorker() {
		return
	}
	var refs []string
	testkit.Eventually(g.t, func() error {
		refs = nil
		for _, r := range g.webhook.ledger(path) {
			if r.response == accepted {
				refs = append(refs, r.ref)
			}
		}
		if len(refs) < n {
			return fmt.Errorf("%s has accepted %d of %d", path, len(refs), n)
		}
		return nil
	})
	if distinct := len(slices.Compact(slices.Sorted(slices.Values(refs)))); len(refs) != n || distinct != n {
		g.t.Errorf("%s has accepted %d messages, of which %d differ; want %d", path, len(refs), distinct, n)
	}
}

// browse requests pages of the console until ctx ends, and each until it has loaded. On a busy machine, a
// page can exceed its time limit.
func (g *guest) browse(ctx context.Context) {
	deadline := time.Now().Add(testkit.Patience)
	for again := true; again; again = ctxtime.Sleep(ctx, 200*time.Millisecond) {
		for _, path := range []string{"/", "/events", "/failures", "/api/v1/doctor", fmt.Sprint("/api/v1/status?tasks=", g.hasWorker())} {
			for {
				_, err := g.fetch(g.adminURL()+path, g.tokens[access.Viewer])
				if err == nil {
					break
				}
				if !strings.Contains(err.Error(), "deadline exceeded") || time.Now().After(deadline) {
					g.t.Error(err)
					return
				}
			}
		}
	}
}

func TestConnectionsStayWithinTheLimit(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "a paused server is probed on a further connection")
	eachLayout(t, []layout{postgresStream, mysqlStream}, func(t *testing.T, g *guest) {
		const failed, rounds = 30, 4
		perRound := testkit.Form(100, 1000)
		g.maxConns = 2
		g.prepare()
		g.add("rejected", failed, false)
		g.startRelay()
		most := g.countSessions()
		var token string
		testkit.Eventually(t, func() error {
			r := g.remote(access.Operator, "redrive", "--all", "--dry-run", "-o", "json")
			preview := decode[struct {
				Token  string
				Events int
			}](t, r.want(t, 0))
			if token = preview.Token; preview.Events != failed {
				return errors.New(r.String())
			}
			return nil
		})
		g.webhook.repair()

		ctx, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		for range 2 {
			load.Go(func() { g.browse(ctx) })
		}
		load.Go(func() {
			if r := g.remote(access.Operator, "redrive", "--token", token, "--reason", "repaired"); r.code != 0 {
				t.Error(r)
			}
		})
		for round := range rounds { // the later rounds overlap with the cleanup of the earlier ones
			g.add(strings.Repeat("x", round+1), perRound, true)
			g.awaitReceipts("/tasks", (round+1)*perRound)
			testkit.Until(t, "the events arrive", func() bool { return len(g.webhook.ledger("/events")) >= (round+1)*perRound })
		}
		g.awaitReceipts("/events", failed+rounds*perRound)
		testkit.Eventually(t, func() error {
			left := g.count(g.table())
			if g.hasWorker() {
				left += g.count("outbox_tasks")
			}
			if left > 0 {
				return fmt.Errorf("cleanup has left %d rows", left)
			}
			return nil
		})
		stop()
		load.Wait()
		g.awaitReceipts("/tasks", rounds*perRound)
		if got, limit := most(), g.maxConns+1+g.dedicated; got > limit || got < g.maxConns {
			t.Errorf("the server had up to %d connections, and the limit is %d", got, limit)
		}
	})
}

func TestIdleProcessKeepsFewConnections(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "a paused server makes the pool grow")
	eachLayout(t, []layout{postgresStream}, func(t *testing.T, g *guest) {
		g.prepare()
		g.add("plain", 1, true)
		g.startRelay()
		g.awaitReceipts("/events", 1)
		g.awaitReceipts("/tasks", 1)
		done, cancel := context.WithCancel(t.Context())
		cancel()
		g.browse(done)
		// The full form outlasts MySQL's limit on idle connections.
		period := testkit.Form(2*time.Second, 80*time.Second)
		var stable []int64
		var since time.Time
		testkit.Eventually(t, func() error {
			if current := g.sessions(); !slices.Equal(current, stable) {
				stable, since = current, time.Now()
			}
			if len(stable) > 3+g.dedicated || time.Since(since) < period {
				return fmt.Errorf("the sessions have been %v for %v", stable, time.Since(since))
			}
			return nil
		})
		t.Logf("%d idle connections", len(stable))
	})
}

func TestProcessContinuesAtTheLimitOfItsRole(t *testing.T) {
	t.Parallel()
	eachLayout(t, []layout{postgresStream, mysqlRows}, func(t *testing.T, g *guest) {
		g.prepare()
		limit := "alter user %s with max_user_connections %d"
		if g.db.Dialect == "postgres" {
			limit = "alter user %s connection limit %d"
		}
		g.db.exec(superuser, limit, g.db.user(grants.Relay), g.dedicated+2)
		g.add("plain", 200, true)
		g.startRelay()
		g.awaitReceipts("/events", 200)
		g.awaitReceipts("/tasks", 200)
		testkit.Eventually(t, func() error {
			status, doctor := g.local(grants.Viewer, "status"), g.remote(access.Viewer, "doctor")
			if !strings.Contains(status.stdout, "refuses further connections") || !strings.Contains(doctor.stdout, g.db.user(grants.Relay)) {
				return fmt.Errorf("%v\n%v", status, doctor)
			}
			return nil
		})
	})
}

func TestConnectionsThatHangAreReplaced(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the detection of a connection that does not respond")
	eachLayout(t, []layout{postgresAdopted}, func(t *testing.T, g *guest) {
		address, err := url.Parse(g.dsn)
		check(t, err)
		proxy := faults.NewProxy(t, address.Host)
		address.Host = proxy.Addr()
		g.dsn, g.onlyWatch = address.String(), true
		g.prepare()
		g.startRelay()
		g.add("before", 1, true)
		g.awaitReceipts("/tasks", 1)
		g.awaitReceipts("/events", 1)
		testkit.Until(t, "the task's outcome is recorded", func() bool { return !g.hasWorker() || g.count(`outbox_tasks where status <> 'DONE'`) == 0 })
		proxy.Hang()
		for i := range 3 { // the relay also reads once after it has reconnected
			g.add(strings.Repeat("y", i+1), 1, true)
			testkit.Until(t, "the new event and task arrive", func() bool {
				ref := strings.Repeat("y", i+1) + "-0"
				return g.webhook.ledger("/events").count(ref, accepted) > 0 && (!g.hasWorker() || g.webhook.ledger("/tasks").count(ref, accepted) > 0)
			})
		}
		g.get(access.Viewer, "/events")
	})
}
