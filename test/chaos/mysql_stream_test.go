//go:build linux

package chaos_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/store"
)

// mysqlServer is one of the two servers that have the stream layout.
type mysqlServer struct {
	name, script, env string // in the test's name, in scripts/servers, and of its URL
	create            func(testing.TB) string
}

var mysqlServers = []mysqlServer{
	{"MySQL", "mysql", testdb.EnvMySQL, testdb.MySQL},
	{"MariaDB", "mariadb", testdb.EnvMariaDB, testdb.MariaDB},
}

// TestCrashMySQLStream kills two relays in turn while they deliver the events of eight writers to
// two destinations. The long form has 20 kills in 20,000 events, on a server of its own, which it
// kills twice and restarts once.
func TestCrashMySQLStream(t *testing.T) {
	if testing.Short() {
		t.Skip("kills processes for some seconds")
	}
	for _, server := range testkit.Variants(t, mysqlServers...) {
		t.Run(server.name, func(t *testing.T) {
			p := size(plan{kills: 3, events: 1500}, plan{kills: 20, events: 20_000})
			if !isLong() {
				r := newStreamRun(t, server.create(t), p, 5*time.Second)
				r.run()
				r.verify()
				return
			}
			own, dsn := server.private(t)
			r := newStreamRun(t, dsn, p, 5*time.Second)
			r.during(p.kills/4, func() { own.crash(server.script) })
			r.during(p.kills/2, func() { own.run("restart", server.script) })
			r.during(p.kills*3/4, func() { own.crash(server.script) })
			r.run()
			r.verify()
		})
	}
}

// TestPauseMySQLStream suspends a relay in the middle of a batch. All relays share the sequencer's
// state, so the other relay must be able to advance it, and to take over all leases.
func TestPauseMySQLStream(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for leases to expire")
	}
	for _, server := range mysqlServers {
		for _, at := range []point{pointAcked, pointStarted, pointSettling} {
			if !isLong() && (server.name != "MySQL" || at != pointAcked) {
				continue
			}
			t.Run(server.name+"/"+string(at), func(t *testing.T) {
				t.Parallel()
				r := newStreamRun(t, server.create(t), plan{events: 1500}, 2*time.Second)
				r.suspendAndResume(at)
				r.verify()
			})
		}
	}
}

// streamRun is a campaign on the stream layout, with a NATS server for each of two destinations.
type streamRun struct {
	*campaign
	db     *sql.DB
	store  store.Inspector
	second *tail
	reads  [2]func() []delivery
}

func newStreamRun(t *testing.T, dsn string, p plan, leaseTTL time.Duration) *streamRun {
	t.Helper()
	seed := crashSeed(t)
	r := &streamRun{db: openMySQLStream(t, dsn)}
	r.db.SetMaxIdleConns(10)
	r.campaign = &campaign{t: t, r: rand.New(rand.NewPCG(seed, 99)), plan: p, began: time.Now(),
		writers: newWriters(t, r.db, outrider.MySQL, 8, 60, seed)}
	spec := relaySpec{MySQL: dsn, Stream: true, NATS: runNATS(t), SecondNATS: runNATS(t), Topic: natsSubject,
		TTL: leaseTTL, Grace: time.Second, MaxStarts: aimed}
	r.seen, r.reads[0] = followStream(t, spec.NATS)
	r.second, r.reads[1] = followStream(t, spec.SecondNATS)
	st, err := spec.openStore(t.Context(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	r.store = st.(store.Inspector)
	r.sup = supervise(t, spec, 2)
	r.calm = func() bool { return r.second.arrived() >= r.seen.arrived() && r.unsettled() == nil }
	return r
}

// openMySQLStream creates the tables of the stream layout.
func openMySQLStream(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	db := openDB(t, outrider.MySQL, dsn)
	for _, set := range []migrate.Set{migrate.Stream, migrate.Positions} {
		if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL, Set: set}); err != nil {
			t.Fatal(err)
		}
	}
	return db
}

func (r *streamRun) suspendAndResume(at point) {
	owners := func() int {
		return rowsIn(r.t, r.db, `(select distinct owner from outbox_stream_leases where owner is not null) o`)
	}
	deliveredEverywhere := func() bool { return r.quiet() && r.second.arrived() >= r.seen.arrived() }
	await(r.t, patience, "both relays to own leases", func() bool { return owners() == 2 })
	r.seen.rest()
	suspended := r.sup.get(0)
	suspended.arm(syscall.SIGSTOP, at, 2)
	allowed := 0
	for !suspended.stopped() {
		allowed += 50
		r.writers.allow(allowed)
		await(r.t, patience, "the suspension", func() bool { return suspended.stopped() || r.quiet() })
	}
	r.logf("a relay is suspended with %d claimed events", suspended.gauges.InHand.Load())
	r.writers.allow(allowed + r.plan.events/2)
	await(r.t, patience, "the other relay to deliver all events", deliveredEverywhere)
	r.logf("the other relay has delivered all events")

	if err := suspended.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		r.t.Fatal(err)
	}
	await(r.t, patience, "the resumed relay to be fenced", func() bool { return suspended.gauges.Fenced.Load() > 0 })
	await(r.t, patience, "the resumed relay to own leases", func() bool { return owners() == 2 })
	// An event is late only if a poll falls into its transaction, and a distant relay polls less often.
	for round := 1; round == 1 || round <= 20 && rowsIn(r.t, r.db, `outbox_stream_late`) == 0; round++ {
		r.writers.allow(allowed + round*r.plan.events)
		await(r.t, patience, "the last events", func() bool { return deliveredEverywhere() && r.calm() })
	}
	r.writers.close()
	r.sup.stop()
}

// unsettled returns an error unless both destinations have settled all events.
func (r *streamRun) unsettled() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	status, err := r.store.Status(ctx)
	if err != nil {
		return err
	}
	if len(status.Destinations) != 2 {
		return fmt.Errorf("%d destinations, want 2", len(status.Destinations))
	}
	for _, d := range status.Destinations {
		if d.Failed.N+d.BlockedKeys.N+d.Waiting.N+d.Publishing.N+d.Pending.N != 0 {
			return fmt.Errorf("a destination has unsettled events: %+v", d)
		}
	}
	return nil
}

// verify checks the database and both destinations after the relays have stopped.
func (r *streamRun) verify() {
	r.t.Helper()
	if err := r.unsettled(); err != nil {
		r.t.Error(err)
	}
	for _, rows := range []string{`outbox_stream_exceptions`, `outbox_stream_held_keys where head is not null or in_hand > 0`} {
		if n := rowsIn(r.t, r.db, rows); n != 0 {
			r.t.Errorf("%d rows are left in %s", n, rows)
		}
	}
	late := rowsIn(r.t, r.db, `outbox_stream_late`)
	r.t.Logf("%d events committed late", late)
	if late == 0 {
		r.t.Error("no event committed late, so the run did not test gaps")
	}
	r.judge(r.reads[0](), r.reads[1]())
}

// private starts a server that the test may kill, with the same program as the shared server.
// It returns the URL of an empty database.
func (m mysqlServer) private(t *testing.T) (*servers, string) {
	t.Helper()
	var installation string
	if err := openDB(t, outrider.MySQL, m.create(t)).QueryRow(`select @@basedir`).Scan(&installation); err != nil {
		t.Fatal(err)
	}
	s := newServers(t)
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(installation, "bin", "mysqld")); err == nil && m.script == "mysql" {
		check(os.Mkdir(filepath.Join(s.dir, m.script), 0o755))
		check(os.Symlink(installation, filepath.Join(s.dir, m.script, "lib")))
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	check(listener.Close())
	check(os.WriteFile(filepath.Join(s.dir, "ports"), fmt.Appendf(nil, "%s=%d\n", m.script, listener.Addr().(*net.TCPAddr).Port), 0o644))
	s.up(m.script)
	t.Setenv(m.env, s.url[m.env])
	return s, m.create(t)
}
