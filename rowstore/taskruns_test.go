package rowstore_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestTaskKeepsTheErrorsOfItsAttempts(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "-")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		end := func(o store.Outcome) {
			x := claimAll(t, q, 1, 0)[0]
			o.State, o.Attempts = store.Waiting, x.Attempts+o.Attempts
			noError(t, q.End(t.Context(), x, o))
		}
		recorded := func() (all []store.AttemptError) {
			for line := range strings.Lines(db.text(t, `select errors from outbox_tasks`)) {
				all = append(all, store.AttemptError{})
				noError(t, json.Unmarshal([]byte(line), &all[len(all)-1]))
			}
			return all
		}
		end(store.Outcome{Class: "other", Message: "first\n\tat <Mail>\x00"})
		end(store.Outcome{Class: rowstore.ClassDeferred, Message: "busy", Attempts: -1})
		claimAll(t, q, 1, 0)
		db.exec(t, `update outbox_tasks set claimed_at = `+db.taskTime(-time.Hour))
		end(store.Outcome{Class: "timeout", Message: "third"})
		var got []string
		for _, a := range recorded() {
			if got = append(got, fmt.Sprint(a.Attempt, " ", a.Class)); a.Worker == "" || time.Since(a.StartedAt).Abs() > 10*time.Minute || a.EndedAt.IsZero() {
				t.Errorf("incomplete: %+v", a)
			}
		}
		if first := recorded()[0].Message; strings.Join(got, ", ") != "1 other, 2 worker_died, 3 timeout" || first != "first\n\tat <Mail>\uFFFD" {
			t.Errorf("recorded %q, and first %q", got, first)
		}
		db.expectColumn(t, `select max_attempts from outbox_tasks`, "5")
		for range store.MaxAttemptErrors {
			end(store.Outcome{Class: "other", Message: strings.Repeat("\x01", 2000)})
		}
		if all := recorded(); len(all) != store.MaxAttemptErrors || all[0].Attempt != 4 {
			t.Errorf("kept %d errors from attempt %d", len(all), all[0].Attempt)
		}
	})
}

func TestCanceledTaskIsNotRetried(t *testing.T) {
	onAllTasks(t, func(t *testing.T, db *database) {
		db.addGrouped(t, 0, "- - - -")
		q := db.tasks(t, rowstore.OutboxTasks, 0)
		tasks := claimAll(t, q, 4, 0)
		db.exec(t, `update outbox_tasks set cancel_requested_at = claimed_at where id < 4`)
		requested, err := q.StopRequests(t.Context(), tasks)
		noError(t, err)
		expectRows(t, requested, "1 2 3")
		noError(t, q.End(t.Context(), tasks[0], store.Outcome{State: store.Waiting, Attempts: 1, Class: "other", Message: "stopped"}))
		noError(t, q.End(t.Context(), tasks[1], store.Outcome{State: store.Published, Attempts: 1}))
		db.exec(t, `update outbox_tasks set claimed_at = `+db.taskTime(-time.Hour)+` where id = 3`) // its worker has crashed
		expectRows(t, claimAll(t, q, 4, 0), "")
		db.expectColumn(t, `select status from outbox_tasks where done_at is not null order by id`, "DISCARDED DONE DISCARDED")
	})
}

func TestHandlerSeesTheCancellation(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		id := outrider.NewID()
		_, err := o.AddTasks(t.Context(), outrider.WithoutTransaction(db.DB), outrider.Task{ID: id, Type: "T"})
		noError(t, err)
		cause, release := make(chan error, 1), make(chan struct{})
		w, err := task.New(task.Config{Tasks: db.tasks(t, rowstore.OutboxTasks, 0), Logger: slog.New(slog.DiscardHandler), Timeout: time.Minute,
			Do: func(ctx context.Context, _ *store.Task) error {
				<-ctx.Done()
				cause <- context.Cause(ctx)
				<-release
				return ctx.Err()
			}})
		noError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { w.Run(ctx) })
		defer running.Wait()
		defer stop()
		end := sync.OnceFunc(func() { close(release) })
		defer end()
		db.until(t, "it runs", `select status = 'RUNNING' from outbox_tasks`)
		if found, err := o.StopTask(t.Context(), outrider.WithoutTransaction(db.DB), id); !found || err != nil {
			t.Fatal(found, err)
		}
		if err := <-cause; !errors.Is(err, task.ErrCanceled) {
			t.Error(err)
		}
		db.expectColumn(t, `select status from outbox_tasks`, "RUNNING")
		end()
		db.until(t, "it is canceled", `select status = 'DISCARDED' and attempts = 1 and error like '%canceled' from outbox_tasks`)
	})
}

func TestReplacementRunsAfterTheRunningTask(t *testing.T) {
	t.Parallel()
	onTasks(t, func(t *testing.T, db *database, o *outrider.Outbox) {
		q := db.tasks(t, rowstore.OutboxTasks, time.Hour)
		replace := func(payload string) {
			_, err := o.ReplaceTask(t.Context(), outrider.WithoutTransaction(db.DB), outrider.Task{Type: "sync", Unique: "doc", Payload: []byte(payload)})
			noError(t, err)
		}
		done := store.Outcome{State: store.Published, Attempts: 1}
		replace("first")
		running := take(t, q)
		for name, end := range map[string]func(){
			"success": func() { noError(t, q.End(t.Context(), running, done)) },
			"failure": func() {
				noError(t, q.End(t.Context(), running, store.Outcome{State: store.Failed, Attempts: 1, Class: "other"}))
			},
			"Complete": func() {
				noError(t, q.Complete(t.Context(), db.DB, running, ""))
				if err := q.End(t.Context(), running, done); !errors.Is(err, store.ErrCompleted) {
					t.Error(err)
				}
			},
			"crash": func() { db.exec(t, `update outbox_tasks set claimed_at = `+db.taskTime(-time.Hour)) },
		} {
			replace("outdated")
			replace(name)
			if until, err := q.Renew(t.Context(), running); err != nil || until.IsZero() || take(t, q) != nil {
				t.Fatalf("%s: the running task lost its claim: %v", name, err)
			}
			end()
			next := take(t, q)
			if next == nil || string(next.Payload) != name || next.ID == running.ID || next.Attempts != 1 {
				t.Fatalf("%s: the next run is %+v", name, next)
			}
			running = next
		}
		replace("withdrawn")
		_, err := o.CancelTask(t.Context(), outrider.WithoutTransaction(db.DB), "sync", "doc")
		noError(t, errors.Join(err, q.End(t.Context(), running, done)))
		db.expectColumn(t, `select status from outbox_tasks where done_at is not null and errors is null`, "DISCARDED")
	}, "Postgres", "MySQL", "SQLite")
}
