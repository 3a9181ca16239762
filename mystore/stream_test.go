package mystore_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/storetest"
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
				Binary: true, MaxID: 1<<47 - 1,
				Open: func(t testing.TB) *storetest.Outbox {
					db := makeStreamDB(t, s.dsn(t))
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
