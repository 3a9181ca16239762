package mystore_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

type testServer struct{ name, env string }

var servers = []testServer{{"MySQL", testdb.EnvMySQL}, {"MariaDB", testdb.EnvMariaDB}}

// rowOutbox returns an empty outbox with the row layout, in a reused database.
func (s testServer) rowOutbox(t testing.TB) *testDB {
	t.Helper()
	return connectDB(t, testdb.Reuse(t, s.env, "rows", func(dsn string) { makeDB(t, dsn).Close() }))
}

// onEach runs a test on an outbox in a new database of each server, or of one in the short form.
func onEach(t *testing.T, f func(t *testing.T, db *testDB)) {
	t.Helper()
	for _, s := range testkit.Variants(t, servers...) {
		t.Run(s.name, func(t *testing.T) { f(t, makeDB(t, testdb.New(t, s.env))) })
	}
}

func TestStore(t *testing.T) {
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			storetest.Run(t, storetest.Harness{
				Binary: true, ChangesScheduled: true, DistinguishesReleases: true, ReportsClaims: true,
				Open: func(t testing.TB) *storetest.Outbox {
					testkit.Sample(t, 13, "TestStore/Postgres in rowstore", "MySQL/Lease/", "MySQL/Deliver/LargeIDs")
					db := s.rowOutbox(t)
					return &storetest.Outbox{
						Store:      db.open(t, mystore.Config{}),
						Begin:      db.begin,
						Kill:       func(_ testing.TB, s store.Session) { s.(interface{ Kill() }).Kill() },                          //nolint:errcheck // it has it
						LoseAnswer: func(_ testing.TB, s store.Session) { s.(interface{ LoseAnswer(lose bool) }).LoseAnswer(true) }, //nolint:errcheck // as above
						SetNextID:  db.setNextID,
						MigrateOps: func(t testing.TB) {
							if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: outrider.MySQL, Set: migrate.Ops}); err != nil {
								t.Fatal(err)
							}
						},
					}
				},
			})
		})
	}
}

// testDB is a database with an outbox, as an application uses it.
type testDB struct {
	*sql.DB
	dsn string
}

func makeDB(t testing.TB, dsn string) *testDB {
	t.Helper()
	db := connectDB(t, dsn)
	db.migrate(t, migrate.Stream)
	return db
}

func connectDB(t testing.TB, dsn string) *testDB {
	t.Helper()
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return &testDB{db, dsn}
}

func (db *testDB) open(t testing.TB, cfg mystore.Config) *mystore.Store {
	t.Helper()
	cfg.DSN = db.dsn
	s, err := mystore.Open(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func (db *testDB) exec(t testing.TB, query string, args ...any) {
	t.Helper()
	if _, err := db.ExecContext(context.Background(), query, args...); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
}

// setNextID uses up the id before.
func (db *testDB) setNextID(t testing.TB, id int64) {
	t.Helper()
	db.exec(t, `insert into outbox_events (id, aggregate_type, aggregate_id, event_type, payload, event_key, state) values (?, 'x', 'x', 'x', null, null, 'PUBLISHED')`, id-1)
	db.exec(t, `delete from outbox_events where id = ?`, id-1)
}

// testTx is an application's transaction.
type testTx struct {
	*sql.Tx
	outbox *outrider.Outbox
}

func (db *testDB) begin(t testing.TB) storetest.Tx {
	t.Helper()
	o, err := outrider.New(outrider.Config{Dialect: outrider.MySQL, MaxPayload: -1, MaxKey: 2048})
	if err != nil {
		t.Fatal(err)
	}
	tx, err := db.BeginTx(context.Background(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return testTx{tx, o}
}

func (x testTx) Add(t testing.TB, events ...outrider.Event) {
	t.Helper()
	if err := x.outbox.Add(context.Background(), x.Tx, events...); err != nil {
		t.Fatal(err)
	}
}

func (x testTx) Commit(t testing.TB) {
	t.Helper()
	if err := x.Tx.Commit(); err != nil {
		t.Fatal(err)
	}
}

func (x testTx) Rollback(t testing.TB) {
	t.Helper()
	if err := x.Tx.Rollback(); err != nil {
		t.Fatal(err)
	}
}
