package pgstore_test

import (
	"context"
	"database/sql"
	"net/url"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/storetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/store"
)

func TestStore(t *testing.T) { runStoreTests(t, reusedOutbox) }

func runStoreTests(t *testing.T, newDatabase func(testing.TB) string) {
	t.Helper()
	storetest.Run(t, storetest.Harness{Binary: true, ChangesScheduled: true, DistinguishesReleases: true, ReportsClaims: true, Short: 500 * time.Millisecond, Open: func(t testing.TB) *storetest.Outbox {
		t.Helper()
		dsn, err := url.Parse(newDatabase(t))
		if err != nil {
			t.Fatal(err)
		}
		proxy := faults.NewProxy(t, dsn.Host)
		dsn.Host = proxy.Addr()
		s, db := openMigrated(t, pgstore.Config{DSN: dsn.String()})
		outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
		if err != nil {
			t.Fatal(err)
		}
		return &storetest.Outbox{
			Store: s,
			Begin: func(t testing.TB) storetest.Tx {
				t.Helper()
				tx, err := db.Begin()
				if err != nil {
					t.Fatal(err)
				}
				return transaction{tx, outbox}
			},
			Kill: func(_ testing.TB, ses store.Session) { pgstore.Kill(ses) },
			Expire: func(t testing.TB, ttl time.Duration) {
				t.Helper()
				for _, table := range []string{"outbox_leases", "outbox_relays"} {
					if _, err := db.Exec(`update `+table+` set expires_at = now()
						where abs(extract(epoch from expires_at - now()) - $1::float8) < 1800`, ttl.Seconds()); err != nil {
						t.Fatal(err)
					}
				}
			},
			MigrateOps: func(t testing.TB) {
				t.Helper()
				if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Ops}); err != nil {
					t.Fatal(err)
				}
			},
			SetNextID: func(t testing.TB, id int64) {
				t.Helper()
				if _, err := db.Exec(`select setval('outbox_events_id_seq', $1, false)`, id); err != nil {
					t.Fatal(err)
				}
			},
			LoseAnswer: func(testing.TB, store.Session) {
				proxy.LoseAnswer(func(b []byte) bool { return b[0] == 'B' || b[0] == 'P' || isPooledRequest(b) })
			},
		}
	}})
}

// transaction is an application's.
type transaction struct {
	*sql.Tx
	outbox *outrider.Outbox
}

func (x transaction) Add(t testing.TB, events ...outrider.Event) {
	t.Helper()
	if err := x.outbox.Add(context.Background(), x.Tx, events...); err != nil {
		t.Fatal(err)
	}
}

func (x transaction) Commit(t testing.TB) {
	t.Helper()
	if err := x.Tx.Commit(); err != nil {
		t.Fatal(err)
	}
}

func (x transaction) Rollback(t testing.TB) {
	t.Helper()
	if err := x.Tx.Rollback(); err != nil {
		t.Fatal(err)
	}
}

// reusedOutbox returns the DSN of an empty outbox.
func reusedOutbox(t testing.TB) string {
	t.Helper()
	return testdb.Reuse(t, testdb.EnvPostgres, "outbox", func(dsn string) { createOutbox(t, dsn) })
}

func createOutbox(t testing.TB, dsn string) {
	t.Helper()
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres}); err != nil {
		t.Fatal(err)
	}
}

// open opens an empty outbox. Without cfg.DSN, it is in a reused database.
func open(t testing.TB, cfg pgstore.Config) (*pgstore.Store, *sql.DB) {
	t.Helper()
	if cfg.DSN == "" {
		cfg.DSN = reusedOutbox(t)
	} else {
		createOutbox(t, cfg.DSN)
	}
	return openMigrated(t, cfg)
}

func openMigrated(t testing.TB, cfg pgstore.Config) (*pgstore.Store, *sql.DB) {
	t.Helper()
	db, err := sql.Open("pgx", cfg.DSN)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	s, err := pgstore.Open(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s, db
}
