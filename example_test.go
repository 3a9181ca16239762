package outrider_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
)

// printingTx stands for the application's *sql.Tx. It prints the table of each statement.
type printingTx struct{}

func (printingTx) ExecContext(_ context.Context, query string, _ ...any) (sql.Result, error) {
	fmt.Println(strings.Join(strings.Fields(query)[:3], " "))
	return driver.RowsAffected(1), nil
}

// The event is written by the transaction that places the order. The caller commits both, or neither.
func ExampleOutbox_Add() {
	ctx := context.Background()
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	if err != nil {
		panic(err)
	}

	tx := printingTx{} // in an application: tx, err := db.BeginTx(ctx, nil)
	if _, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES ('42', 1999)"); err != nil {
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
	// Output:
	// INSERT INTO orders
	// INSERT INTO "outbox_events"
}

// What can't be delivered is refused before anything is written, and the error
// says which event it was and what to do.
func ExampleEventError() {
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	if err != nil {
		panic(err)
	}
	err = outbox.Add(context.Background(), new(sql.Tx), // never reached
		outrider.Event{AggregateType: "order", AggregateID: "42", Type: "OrderPlaced"},
		outrider.Event{AggregateType: "order", AggregateID: "42", Type: "OrderPaid", Key: "42", Unordered: true},
	)
	var bad *outrider.EventError
	if errors.As(err, &bad) {
		fmt.Println(bad.Index, bad.Field)
	}
	fmt.Println(err)
	fmt.Println(outrider.Hint(err))
	// Output:
	// 1 Key
	// outrider: event 1: Key cannot be combined with Unordered
	// set Key for ordered delivery or Unordered for delivery in any order, but not both
}

func ExampleParseID() {
	fmt.Println(outrider.ParseID("0190163D-8694-739B-AEA5-966C26F8AD91"))
	fmt.Println(outrider.ParseID("order-42"))
	// Output:
	// 0190163d-8694-739b-aea5-966c26f8ad91 <nil>
	//  "order-42" is not a valid id: expected a UUID such as 0190163d-8694-739b-aea5-966c26f8ad91
}

func ExampleLane() {
	fmt.Println(outrider.Lane("42"), outrider.Lane("Grüße"))
	// Output: 40 53
}
