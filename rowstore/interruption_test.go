package rowstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestInterruptedTaskIsDueAtOnceWithoutNextAttempt(t *testing.T) {
	t.Parallel()
	onWebsites(t, func(t *testing.T, db *database) {
		db.website(t, "PENDING", 2, 7000, 9000)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		tasks := db.tasks(t, websites, time.Hour)
		worker, err := task.New(task.Config{Tasks: tasks, Grace: time.Nanosecond, Do: func(ctx context.Context, _ *store.Task) error {
			stop()
			<-ctx.Done()
			return ctx.Err()
		}})
		noError(t, err)
		worker.Run(ctx)
		var again *store.Task
		testkit.Until(t, "the task, long before its retry delay", func() bool {
			again = take(t, tasks)
			return again != nil
		})
		if again.Attempts != 3 || again.Again {
			t.Errorf("the interruption has used an attempt: %+v", again.Record)
		}
	})
}
