package task_test

import (
	"context"
	"database/sql"
	"log"

	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// A worker runs the tasks that the application enqueues.
// Create their table with outrider migrate up --set tasks.
func ExampleWorker() {
	// For example, the Tasks of the store that pgstore.OpenTable returns for rowstore.OutboxTasks.
	var tasks store.Tasks

	worker, err := task.New(task.Config{
		Tasks:       tasks,
		Types:       task.Types(SendReceipt.Handle(sendReceipt)),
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
