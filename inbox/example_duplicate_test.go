package inbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"

	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/inbox"
	"github.com/outrider-dev/outrider/migrate"
)

// An event arrives twice, and takes effect once.
func Example() {
	ctx := context.Background()
	db, err := sql.Open("sqlite", "file:billing?mode=memory&cache=shared")
	exitOn(err)
	defer db.Close()
	_, err = migrate.Up(ctx, db, migrate.Options{Dialect: outrider.SQLite, Set: migrate.Inbox})
	exitOn(err)
	in, err := inbox.NewWithConfig(inbox.Config{Dialect: outrider.SQLite})
	exitOn(err)

	eventID := outrider.NewID() // the message's id header
	for range 2 {
		tx, err := db.BeginTx(ctx, nil)
		exitOn(err)
		_, err = in.Once(ctx, tx, "billing", eventID, func() error {
			fmt.Println("writing the invoice") // in tx
			return nil
		})
		exitOn(err)
		exitOn(tx.Commit())
		fmt.Println("acknowledging the message")
	}
	// Output:
	// writing the invoice
	// acknowledging the message
	// acknowledging the message
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
