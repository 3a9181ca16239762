package ops_test

import (
	"context"
	"database/sql"
	"log"
	"os"
	"os/signal"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pgstore"
)

// Every instance of a service can run this code; one of them cleans up at a time.
// Create the tables first with "outrider migrate up --set ops" or migrate.Up.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	dsn := os.Getenv("DATABASE_URL")
	db, err := sql.Open("pgx", dsn)
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	events, err := pgstore.Open(ctx, pgstore.Config{DSN: dsn})
	if err != nil {
		log.Fatal(err)
	}
	defer events.Close()

	peak, err := ops.ParseWindow([]string{"mon-fri"}, "09:00", "18:00", "Europe/Berlin")
	if err != nil {
		log.Fatal(err)
	}
	const day = 24 * time.Hour
	cleaner, err := ops.NewCleaner(events, ops.Config{
		DB:      db,
		Dialect: outrider.Postgres,
		Job:     "outbox_events",
		Policy:  ops.Policy{Published: 14 * day, Discarded: 30 * day, Blackouts: []ops.Window{peak}},
	})
	if err != nil {
		log.Fatal(err)
	}
	cleaner.Run(ctx)
}
