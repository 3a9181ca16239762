package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/mail"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

const (
	addressTask = "CheckAddress"
	// invalidAddressEvery is the number of tasks for each one that fails.
	invalidAddressEvery = 40
)

// signup is the payload of an addressTask.
type signup struct {
	Email string `json:"email"`
}

// enqueueTasks adds a task every second until ctx ends.
func (s *shop) enqueueTasks(ctx context.Context) error {
	for n := 0; ; n++ {
		email := customer(n%customers) + "@example.com"
		if n%invalidAddressEvery == 1 {
			email = customer(n%customers) + ".example.com"
		}
		if err := s.signUp(ctx, email); err != nil {
			return err
		}
		if !ctxtime.Sleep(ctx, time.Second) {
			return nil
		}
	}
}

func (s *shop) signUp(ctx context.Context, email string) error {
	payload, err := json.Marshal(signup{email})
	if err != nil {
		return err
	}
	tx, err := s.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := s.outbox.AddTasks(ctx, tx, outrider.Task{Type: addressTask, Payload: payload}); err != nil {
		return err
	}
	return tx.Commit()
}

// runWorker runs the tasks of a source until ctx ends.
func runWorker(ctx context.Context, source config.Source) (err error) {
	source.OfTasks()
	opened, err := drivers.OpenStore(ctx, source, silent)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	table, ok := opened.(*rowstore.Store)
	if !ok {
		return fmt.Errorf("a %T has no tasks", opened)
	}
	tasks, err := table.Tasks(ctx, "tasks", time.Second)
	if err != nil {
		return err
	}
	worker, err := task.New(task.Config{Tasks: tasks, Types: map[string]task.Type{addressTask: {Do: checkAddress}}, Logger: silent})
	if err != nil {
		return err
	}
	worker.Run(ctx)
	return nil
}

func checkAddress(_ context.Context, t *store.Task) error {
	var s signup
	if err := json.Unmarshal(t.Payload, &s); err != nil {
		return task.Reject(err)
	}
	if _, err := mail.ParseAddress(s.Email); err != nil {
		return task.Reject(err)
	}
	return nil
}
