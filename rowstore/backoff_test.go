package rowstore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestBackoffWithoutNextAttempt(t *testing.T) {
	t.Parallel()
	onWebsites(t, func(t *testing.T, db *database) {
		if db.dialect == outrider.Postgres { // a retry cannot clear such a column
			db.exec(t, `alter table website_category_classification_outbox alter attempted_at set not null`)
		}
		db.website(t, "PENDING", 2, 700, 9000)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var row string
		c := task.Config{
			Tasks: db.tasks(t, websites, 10*time.Minute), Backoff: task.Backoff{Base: time.Hour, Cap: 24 * time.Hour},
			Do:    func(context.Context, *store.Task) error { return errors.New("failed") },
			Ended: func(ended *store.Task, _ store.Outcome, _ time.Duration) { row = ended.Row; cancel() },
		}
		if _, err := task.New(c); err == nil || !strings.Contains(err.Error(), "NextAttempt or Workers") {
			t.Fatalf("a table that would ignore the backoff is accepted: %v", err)
		}

		table := websites
		table.Workers, table.RetryDelays = true, map[string]time.Duration{"Classify": 10 * time.Minute}
		c.Tasks = db.tasks(t, table, 10*time.Minute)
		worker, err := task.New(c)
		noError(t, err)
		worker.Run(ctx)

		s := db.open(t, table)
		waiting, err := s.(store.SQLStore).Scan(t.Context(), store.ScanParams{States: []store.State{store.Waiting}, Limit: 10})
		noError(t, err)
		if e := waiting.Events; len(e) != 1 || e[0].DueIn < 4*time.Hour+20*time.Minute || e[0].DueIn > 6*time.Hour || take(t, c.Tasks) != nil {
			t.Fatalf("want a wait of 4 hours plus jitter after the third attempt, got %+v", e)
		}

		_, err = s.(store.SQLStore).Apply(t.Context(), store.ApplyParams{Action: store.Redrive, Named: true, Destination: "classifier", Rows: []string{row}},
			func(context.Context, outrider.Execer, []string) error { return nil })
		noError(t, err)
		if take(t, c.Tasks) == nil {
			t.Error("the task is not due after a retry")
		}
	}, "Postgres")
}
