package task_test

import (
	"context"
	"database/sql"
	"encoding/json"
	"log"

	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// A worker runs the tasks that the application adds with Outbox.AddTasks.
// Create their table with outrider migrate up --set tasks.
func ExampleWorker() {
	// For example, the Tasks of the store that pgstore.OpenTable returns for rowstore.OutboxTasks.
	var tasks store.Tasks

	sendReceipt := func(_ context.Context, t *store.Task) error {
		var receipt struct{ Email string }
		if err := json.Unmarshal(t.Payload, &receipt); err != nil {
			return task.Reject(err) // marks the task as FAILED; a plain error causes a retry
		}
		log.Println("sending a receipt to", receipt.Email)
		return nil
	}
	worker, err := task.New(task.Config{
		Tasks:       tasks,
		Types:       map[string]task.Type{"SendReceipt": {Do: sendReceipt}},
		Concurrency: 10,
	})
	if err != nil {
		log.Fatal(err)
	}
	worker.Run(context.Background()) // until the context is canceled
}

// The handler completes the task in its own transaction, so its write is committed once, even if the task runs again.
func ExampleComplete() {
	var db *sql.DB // the database that has the tasks

	credit := func(ctx context.Context, t *store.Task) error {
		tx, err := db.BeginTx(ctx, nil)
		if err != nil {
			return err
		}
		defer tx.Rollback()
		if _, err := tx.ExecContext(ctx, "update accounts set points = points + 10 where id = $1", t.AggregateID); err != nil {
			return err
		}
		if err := task.Complete(ctx, tx); err != nil {
			return err
		}
		return tx.Commit()
	}
	_ = task.Type{Do: credit} // for Config.Types
}
