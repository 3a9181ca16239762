package ops_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

const (
	expired = 30 // events that fixture.publish adds
	batch   = 5
)

var errInjected = errors.New("injected failure with unstorable text: \x00\xff")

// fixture is an outbox on a real database.
type fixture struct {
	*testing.T
	dialect outrider.Dialect
	dsn     string
	db      *sql.DB
	store   store.SQLStore
	added   int
}

func TestMain(m *testing.M) { os.Exit(testdb.Reusing(m).Run()) }

var databases = []string{"postgres", "mysql", "mariadb", "mysql-stream", "sqlite"}

// eachDatabase uses one database in the short form.
func eachDatabase(t *testing.T, test func(*fixture)) {
	t.Helper()
	onDatabases(t, testkit.Variants(t, databases...), test)
}

// onDatabases is for a test whose checks depend on the database. It uses those in short, or all in the full form.
func onDatabases(t *testing.T, short []string, test func(*fixture)) {
	t.Helper()
	t.Parallel()
	for _, name := range testkit.Form(short, databases) {
		t.Run(name, func(t *testing.T) { test(openDatabase(t, name)) })
	}
}

// openDatabase returns a fixture on one of databases. On a server, it reuses the migrated tables of an earlier test.
func openDatabase(t *testing.T, name string) *fixture {
	t.Helper()
	env, dialect, sets := testdb.EnvMySQL, outrider.MySQL, []migrate.Set{migrate.Stream, migrate.Ops}
	connect := mystore.OpenDB
	switch name {
	case "sqlite":
		return open(t, outrider.SQLite, filepath.Join(t.TempDir(), "outbox.db"))
	case "postgres":
		env, dialect = testdb.EnvPostgres, outrider.Postgres
		connect = func(dsn string) (*sql.DB, error) { return sql.Open("pgx", dsn) }
	case "mariadb":
		env = testdb.EnvMariaDB
	case "mysql-stream":
		sets = append(sets, migrate.Positions)
	}
	return open(t, dialect, testdb.Reuse(t, env, name, func(dsn string) {
		db, err := connect(dsn)
		f := &fixture{T: t, dialect: dialect, db: db}
		f.check(err)
		defer db.Close()
		for _, set := range sets {
			f.migrate(set)
		}
	}))
}

// open uses the drivers' default settings for db, as an application would.
func open(t *testing.T, dialect outrider.Dialect, dsn string) *fixture {
	t.Helper()
	f := &fixture{T: t, dialect: dialect, dsn: dsn}
	connect := func(driver, dsn string) {
		var err error
		f.db, err = sql.Open(driver, dsn)
		f.check(err)
		t.Cleanup(func() { f.db.Close() })
		f.migrate(migrate.Stream)
		f.migrate(migrate.Ops)
	}
	var err error
	switch dialect {
	case outrider.Postgres:
		connect("pgx", dsn)
		f.store, err = pgstore.Open(t.Context(), pgstore.Config{DSN: dsn})
	case outrider.MySQL:
		connect("mysql", testdb.MySQLDriverDSN(t, dsn))
		if f.count(`information_schema.tables where table_schema = database() and table_name = 'outbox_stream'`) > 0 {
			f.store, err = mystore.OpenStream(t.Context(), mystore.Config{DSN: dsn})
		} else {
			f.store, err = mystore.Open(t.Context(), mystore.Config{DSN: dsn})
		}
	case outrider.SQLite:
		connect("sqlite", dsn+"?_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)")
		f.store, err = sqlitestore.OpenStream(t.Context(), sqlitestore.Config{Path: dsn})
	}
	f.check(err)
	t.Cleanup(func() { f.store.Close() })
	return f
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func equal[T comparable](f *fixture, what string, got, want T) {
	f.Helper()
	if got != want {
		f.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (f *fixture) migrate(set migrate.Set) {
	f.Helper()
	_, err := migrate.Up(f.Context(), f.db, migrate.Options{Dialect: f.dialect, Set: set})
	f.check(err)
}

func (f *fixture) exec(query string) {
	f.Helper()
	_, err := f.db.Exec(query)
	f.check(err)
}

func (f *fixture) count(from string) (n int64) {
	f.Helper()
	f.check(f.db.QueryRow(`select count(*) from ` + from).Scan(&n))
	return n
}

func (f *fixture) background(run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var wg sync.WaitGroup
	wg.Go(func() { run(ctx) })
	f.Cleanup(wg.Wait)
	return func() { cancel(); wg.Wait() }
}

// steadyRelay is for tests that need the relay to count as alive throughout.
// With the default Grace, a renewal that takes a second ends its connection.
func (f *fixture) steadyRelay(c relay.Config) *relay.Relay {
	f.Helper()
	c.Grace = 15 * time.Second
	r, err := relay.New(patient.Relay(c))
	f.check(err)
	return r
}

// enqueue adds events whose aggregate IDs count up from 0.
func (f *fixture) enqueue(n int) {
	f.Helper()
	var rows []string
	for range n {
		rows = append(rows, fmt.Sprintf(`('order', '%d', 'Placed', '{}')`, f.added))
		f.added++
	}
	f.exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ` + strings.Join(rows, ", "))
}

// publish adds and delivers events, and waits until they have expired.
func (f *fixture) publish() {
	f.Helper()
	f.enqueue(expired)
	r, err := relay.New(patient.Relay(relay.Config{Store: f.store, Logger: slog.New(slog.DiscardHandler),
		Destinations: []relay.Destination{{Name: "main", Sink: memsink.New(memsink.Config{})}}}))
	f.check(err)
	defer f.background(func(ctx context.Context) { _ = r.Run(ctx) })()
	f.untilExpired(time.Second)
}

func (f *fixture) untilExpired(period time.Duration) {
	f.Helper()
	c := f.cleaner(f.store, ops.Config{Policy: ops.Policy{Published: period, Batch: store.MaxRows}})
	testkit.Until(f, "all events expire", func() bool {
		r, err := c.RunOnce(f.Context(), ops.RunOptions{DryRun: true})
		f.check(err)
		return r.Deleted == f.count("outbox_events")
	})
}

// config fills in settings for fast runs with small batches.
func (f *fixture) config(c ops.Config) ops.Config {
	c.DB, c.Dialect, c.Logger = f.db, f.dialect, slog.New(slog.DiscardHandler)
	c.Job, c.LeaseTTL = cmp.Or(c.Job, "outbox_events"), cmp.Or(c.LeaseTTL, time.Hour)
	p := &c.Policy
	p.Published, p.Batch = cmp.Or(p.Published, time.Second), cmp.Or(p.Batch, batch)
	p.Share, p.MaxLatency, p.MaxReplicationLag = cmp.Or(p.Share, 1), cmp.Or(p.MaxLatency, -1), cmp.Or(p.MaxReplicationLag, -1)
	return c
}

func (f *fixture) cleaner(s store.SQLStore, c ops.Config) *ops.Cleaner {
	f.Helper()
	cleaner, err := ops.NewCleaner(s, f.config(c))
	f.check(err)
	return cleaner
}

// run requires a manual run to end with want, which can be nil.
func (f *fixture) run(c *ops.Cleaner, want error) ops.Run {
	f.Helper()
	r, err := c.RunOnce(f.Context(), ops.RunOptions{})
	if !errors.Is(err, want) {
		f.Fatalf("the run ended with %v, want %v: %+v", err, want, r)
	}
	return r
}

func (f *fixture) history(c *ops.Cleaner) []ops.Run {
	f.Helper()
	runs, err := c.History(f.Context(), 0)
	f.check(err)
	return runs
}

func (f *fixture) status(c *ops.Cleaner) ops.Status {
	f.Helper()
	s, err := c.Status(f.Context())
	f.check(err)
	return s
}

func (f *fixture) expireLease() { f.exec(`update outbox_cleanup_jobs set expires_at = 1`) }

// hook is called at named steps. Its error becomes the step's error.
type hook func(step string) error

func noHook(string) error { return nil }

// at calls action when a step is reached for the nth time.
func at(step string, n int, action func() error) hook {
	return func(reached string) error {
		if reached == step {
			if n--; n == 0 {
				return action()
			}
		}
		return nil
	}
}

func inject() error { return errInjected }

// hookedStore adds a hook to a real store.
type hookedStore struct {
	store.SQLStore
	hook hook
}

func (s hookedStore) Segments(ctx context.Context, p store.SegmentParams) (store.SegmentPage, error) {
	page, err := s.SQLStore.Segments(ctx, p)
	return page, cmp.Or(err, s.hook("list"))
}

func (s hookedStore) ReadSegment(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	return cmp.Or(s.SQLStore.ReadSegment(ctx, seg, func(r store.Retained) error {
		if s.hook("omit") == nil {
			return yield(r)
		}
		return nil
	}), s.hook("read"))
}

func (s hookedStore) Drop(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	if err := s.hook("drop"); err != nil {
		return err
	}
	return cmp.Or(s.SQLStore.Drop(ctx, seg, func(ctx context.Context, tx outrider.Execer) error {
		return cmp.Or(record(ctx, tx), s.hook("commit"))
	}), s.hook("committed"))
}

func (s hookedStore) ErasePayloads(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	if err := s.hook("erase"); err != nil {
		return err
	}
	return s.SQLStore.ErasePayloads(ctx, seg, record)
}
