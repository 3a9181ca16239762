package task_test

import (
	"context"
	"fmt"
	"log"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

type Receipt struct {
	Email string `json:"email"`
}

var SendReceipt = task.Define[Receipt]("SendReceipt")

func sendReceipt(_ context.Context, t *task.Of[Receipt]) error {
	fmt.Println("sending a receipt to", t.Args.Email)
	return nil
}

// One declaration encodes a task and registers its handler. Package service has an example with a database.
func Example() {
	// SendReceipt.Add stores this task in the application's transaction.
	stored, err := SendReceipt.Task(Receipt{Email: "buyer@example.com"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(stored.Type, string(stored.Payload))

	// A worker with these types claims it, and calls the handler.
	types := task.Types(SendReceipt.Handle(sendReceipt).With(task.Type{MaxAttempts: 3}))
	claimed := &store.Task{Record: &outrider.Record{Event: outrider.Event{Payload: stored.Payload}}}
	if err := types[stored.Type].Do(context.Background(), claimed); err != nil {
		log.Fatal(err)
	}
	// Output:
	// SendReceipt {"email":"buyer@example.com"}
	// sending a receipt to buyer@example.com
}
