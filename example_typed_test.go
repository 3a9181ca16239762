package outrider_test

import (
	"context"
	"log"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/task"
)

// The transaction that stores an order also enqueues its event and a task. The caller commits all, or none.
func Example() {
	type Order struct {
		ID string `json:"id"`
	}
	orderPlaced := event.Define[Order]("order", "OrderPlaced")
	remind := task.Define[Order]("Remind").With(outrider.Task{Delay: time.Hour})

	outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	if err != nil {
		log.Fatal(err)
	}
	ctx, order := context.Background(), Order{ID: "42"}
	tx := printingTx{} // in an application, a *sql.Tx
	if err := orderPlaced.Add(ctx, outbox, tx, order.ID, order); err != nil {
		log.Fatal(err)
	}
	if err := remind.Add(ctx, outbox, tx, order); err != nil {
		log.Fatal(err)
	}
	// Output:
	// INSERT INTO "outbox_events"
	// INSERT INTO "outbox_tasks"
}
