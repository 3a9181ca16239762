package service_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/service/sqlite"
	"github.com/outrider-dev/outrider/task"
)

type Order struct {
	ID string `json:"id"`
}

var (
	OrderPlaced = event.Define[Order]("order", "OrderPlaced")
	SendReceipt = task.Define[Order]("SendReceipt")
)

// One transaction enqueues an event and a task, and the service calls their handlers.
func ExampleNew() {
	dir, err := os.MkdirTemp("", "shop")
	exitOn(err)
	defer func() { exitOn(os.RemoveAll(dir)) }()
	file := filepath.Join(dir, "shop.db")
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	handled := make(chan string, 2)
	index := OrderPlaced.Handle(func(_ context.Context, e *event.Of[Order]) error {
		handled <- "indexed order " + e.Data.ID
		return nil
	})
	send := SendReceipt.Handle(func(_ context.Context, t *task.Of[Order]) error {
		handled <- "sent a receipt for order " + t.Args.ID
		return nil
	})
	svc, err := service.New(ctx, service.Config{
		Database:     "sqlite:" + file,
		Drivers:      []service.Driver{sqlite.Driver{}},
		Destinations: []service.Destination{{Name: "search", Func: event.Types(index)}},
		Tasks:        task.Types(send),
	})
	exitOn(err)

	db, err := sql.Open("sqlite", file+"?_pragma=busy_timeout(10000)&_txlock=immediate")
	exitOn(err)
	defer db.Close()
	tx, err := db.BeginTx(ctx, nil)
	exitOn(err)
	order := Order{ID: "42"}
	exitOn(OrderPlaced.Add(ctx, svc.Outbox(), tx, order.ID, order))
	exitOn(SendReceipt.Add(ctx, svc.Outbox(), tx, order))
	exitOn(tx.Commit())

	go func() {
		defer stop()
		fmt.Println(<-handled)
		fmt.Println(<-handled)
	}()
	exitOn(svc.Run(ctx))
	// Unordered output:
	// indexed order 42
	// sent a receipt for order 42
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
