package inbox_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
)

// The consumer records the event's ID in the transaction that applies the event, so a duplicate has no effect.
func ExampleInbox_Once() {
	var db *sql.DB // the consumer's database
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.Postgres})
	if err != nil {
		log.Fatal(err)
	}

	consume := func(ctx context.Context, eventID, orderID string) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		_, err = in.Once(ctx, tx, "billing", eventID, func() error {
			_, err := tx.ExecContext(ctx, "insert into invoices (order_id) values ($1)", orderID)
			return err
		})
		if err != nil {
			return err
		}
		return tx.Commit()
	}

	// Acknowledge the message to the broker only after the commit.
	if err := consume(context.Background(), "0198c5f2-7b1e-7c3a-9d40-5e8f6a2b1c07", "42"); err != nil {
		log.Fatal(err)
	}
}
