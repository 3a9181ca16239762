package enqueue

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
)

// The event is written by the transaction that places the order.
func Example() {
	ctx := context.Background()
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		panic(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1) // one memory, one connection
	if _, err := migrate.Up(ctx, db, migrate.Options{Dialect: outrider.SQLite}); err != nil {
		panic(err)
	}
	if _, err := db.ExecContext(ctx, "create table orders (id text, total integer)"); err != nil {
		panic(err)
	}
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.SQLite})
	if err != nil {
		panic(err)
	}

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		panic(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, "insert into orders values ('42', 1999)"); err != nil {
		panic(err)
	}
	err = outbox.Add(ctx, tx, outrider.Event{
		AggregateType: "order",
		AggregateID:   "42",
		Type:          "OrderPlaced",
		Payload:       []byte(`{"total": 1999}`),
		Headers:       map[string]string{"tenant": "acme"},
	})
	if err != nil {
		panic(err)
	}
	if err := tx.Commit(); err != nil {
		panic(err)
	}

	var typ, payload, headers string
	err = db.QueryRowContext(ctx, "select event_type, payload, headers from outbox_events").Scan(&typ, &payload, &headers)
	fmt.Println(typ, payload, headers, err)
	// Output: OrderPlaced {"total": 1999} {"tenant":"acme"} <nil>
}
