package main

import (
	"database/sql"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/outridertest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openShop(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	db, err := sql.Open("pgx", dsn)
	check(t, err)
	t.Cleanup(func() { db.Close() })
	testdb.Script(t, db, "schema.sql")
	return db
}

func setUp(t *testing.T) (*sql.DB, *outrider.Outbox) {
	t.Helper()
	db := openShop(t, testdb.Postgres(t))
	for _, set := range []migrate.Set{migrate.Stream, migrate.Tasks} {
		_, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres, Set: set})
		check(t, err)
	}
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	check(t, err)
	return db, outbox
}

func TestPlaceOrder(t *testing.T) {
	t.Parallel()
	db, outbox := setUp(t)
	tx, err := db.BeginTx(t.Context(), nil)
	check(t, err)
	defer tx.Rollback()

	enqueued := outridertest.Watch(t, outbox, tx)
	check(t, placeOrder(t.Context(), tx, outbox, order{ID: "42"}))
	if got := outridertest.Decode[order](t, enqueued.Event("OrderPlaced").Payload); got.ID != "42" {
		t.Errorf("the event has the order %+v", got)
	}
}

func TestInvoice(t *testing.T) {
	t.Parallel()
	db, outbox := setUp(t)

	enqueued := outridertest.Watch(t, outbox, db)
	check(t, inTransaction(t.Context(), db, func(tx *sql.Tx) error { return placeOrder(t.Context(), tx, outbox, order{ID: "42"}) }))
	if got := enqueued.RunTask(invoiceOrder.Handle(invoice(db)).Do, enqueued.Task("Invoice")); got.State != outridertest.Completed {
		t.Errorf("the outcome is %+v", got)
	}
}
