package pgstore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

func TestReadOnlyLeaseConnectionIsReplaced(t *testing.T) {
	s, _ := open(t, pgstore.Config{})
	p := joined(t, s, 64)
	if err := pgstore.DemoteLeaseConnection(t.Context(), p.Session); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Renew(t.Context(), []store.Lease{p.lease}); err == nil {
		t.Fatal("renewed on a read-only connection")
	}
	if r, err := p.Renew(t.Context(), []store.Lease{p.lease}); err != nil || len(r.Lost) > 0 {
		t.Errorf("second renewal: lost %v, error %v", r.Lost, err)
	}
}

func TestInspectRunsNoWorker(t *testing.T) {
	ctx, dsn := t.Context(), testdb.Postgres(t)
	_, db := open(t, pgstore.Config{DSN: dsn})
	if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Tasks}); err != nil {
		t.Fatal(err)
	}
	cfg := pgstore.Config{DSN: testdb.Pooler(t, testdb.DatabaseName(t, dsn))}
	cfg.Inspect = true
	s, err := pgstore.OpenTable(ctx, cfg, rowstore.OutboxTasks)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := s.Tasks(ctx, "workers", time.Minute); err == nil {
		t.Error("Inspect let a task worker through the pooler")
	}
	if _, err := s.Join(ctx, store.JoinParams{Relay: "relay", TTL: time.Minute, Grace: time.Second}); err == nil {
		t.Error("Inspect let a relay through the pooler")
	}
}

func TestRebaseOutlastsTransactionTimeout(t *testing.T) {
	testkit.Timed(t, "transaction_timeout")
	ctx := t.Context()
	s, db := open(t, pgstore.Config{})
	var supported bool
	if err := db.QueryRow(`select current_setting('transaction_timeout', true) is not null`).Scan(&supported); err != nil {
		t.Fatal(err)
	}
	if !supported {
		t.Skip("transaction_timeout needs PostgreSQL 17")
	}
	if err := joined(t, s, 64).Leave(ctx); err != nil {
		t.Fatal(err)
	}
	_, err := db.Exec(`create function slow() returns trigger language plpgsql as 'begin perform pg_sleep(3.1); return null; end';
		create trigger slow before update on outbox_source execute function slow();
		alter database ` + testdb.DatabaseName(t, pgstore.DSN(s)) + ` set transaction_timeout = '3s'`)
	if err != nil {
		t.Fatal(err)
	}
	operator, err := pgstore.Open(ctx, pgstore.Config{DSN: pgstore.DSN(s), Inspect: true})
	if err != nil {
		t.Fatal(err)
	}
	defer operator.Close()
	if _, err := operator.Rebase(ctx, false); err != nil {
		t.Error(err)
	}
}
