// Command service is a shop with an outbox, a task worker, retention and the console. See README.md.
package main

import (
	"cmp"
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	svc, err := service.New(ctx, service.Config{
		Database:     os.Getenv("DATABASE_URL"),
		Destinations: []service.Destination{{Name: "orders", URL: cmp.Or(os.Getenv("EVENTS_URL"), "log:")}},
		Tasks:        task.Types(invoiceOrder.Handle(invoice(db))),
		Worker:       service.Worker{Concurrency: 4},
		Retention:    7 * 24 * time.Hour,
		AdminToken:   os.Getenv("ADMIN_TOKEN"),
	})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("POST /orders/{id}", orders(db, svc.Outbox()))
	mux.Handle("/outbox/", http.StripPrefix("/outbox", svc.Handler()))
	go func() { log.Fatal(http.ListenAndServe(cmp.Or(os.Getenv("LISTEN"), "127.0.0.1:8080"), mux)) }()
	if err := svc.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
