package service_test

import (
	"context"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

// The service creates its tables, delivers events to Kafka, runs tasks and serves the console.
// The application enqueues in its own transactions with Service.Outbox.
func Example() {
	ctx := context.Background()
	sendReceipt := func(_ context.Context, t *task.Of[Order]) error {
		log.Println("sending a receipt for order", t.Args.ID)
		return nil
	}
	svc, err := service.New(ctx, service.Config{
		Database:     "postgres://app@localhost/shop",
		Destinations: []service.Destination{{Name: "orders", URL: "kafka://localhost:9092/orders"}},
		Tasks:        task.Types(SendReceipt.Handle(sendReceipt)),
		Retention:    7 * 24 * time.Hour,
		AdminToken:   os.Getenv("ADMIN_TOKEN"),
	})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/outbox/", http.StripPrefix("/outbox", svc.Handler())) // on the application's server

	if err := svc.Run(ctx); err != nil { // until ctx is canceled
		log.Fatal(err)
	}
}
