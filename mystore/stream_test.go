package mystore_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

// faultySession has the methods with which tests inject faults.
type faultySession interface {
	Kill()
	LoseAnswer(lose bool)
}

func TestStream(t *testing.T) {
	t.Parallel()
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			storetest.Run(t, storetest.Harness{
				Binary: true, ChangesScheduled: true, DistinguishesReleases: true, ReportsClaims: true, MaxID: 1<<47 - 1,
				Open: func(t testing.TB) *storetest.Outbox {
					if s.env == testdb.EnvMariaDB {
						testkit.Sample(t, 13, "TestStream in sqlitestore")
					} else {
						// SQLite has the same engine, but neither concurrent writers nor Rebase.
						testkit.Sample(t, 5, "TestStream in sqlitestore", "/Deliver/", "/Lease/", "Late", "Rebase", "Concurrent/Pipelined")
					}
					db := s.streamOutbox(t)
					return &storetest.Outbox{
						Store:      db.openStream(t, mystore.Config{}),
						Begin:      db.begin,
						Kill:       func(_ testing.TB, s store.Session) { s.(faultySession).Kill() },
						LoseAnswer: func(_ testing.TB, s store.Session) { s.(faultySession).LoseAnswer(true) },
						SetNextID:  db.setNextID,
						MigrateOps: func(t testing.TB) { db.migrate(t, migrate.Ops) },
					}
				},
			})
		})
	}
}

// streamOutbox returns an empty outbox with the stream layout, in a reused database.
func (s testServer) streamOutbox(t testing.TB) *testDB {
	t.Helper()
	return connectDB(t, testdb.Reuse(t, s.env, "stream", func(dsn string) { makeStreamDB(t, dsn).Close() }))
}

func makeStreamDB(t testing.TB, dsn string) *testDB {
	t.Helper()
	db := makeDB(t, dsn)
	db.migrate(t, migrate.Positions)
	return db
}

func (db *testDB) migrate(t testing.TB, set migrate.Set) {
	t.Helper()
	if _, err := migrate.Up(t.Context(), db.DB, migrate.Options{Dialect: outrider.MySQL, Set: set}); err != nil {
		t.Fatal(err)
	}
}

func (db *testDB) openStream(t testing.TB, cfg mystore.Config) *mystore.Stream {
	t.Helper()
	cfg.DSN = db.dsn
	s, err := mystore.OpenStream(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}
