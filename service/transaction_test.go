package service_test

import (
	"context"
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func errorOf[T any](_ T, err error) error { return err }

func TestWritesRefuseAPool(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	o := open(t, service.Config{Database: url, Destinations: anyDestination, Tasks: anyTasks}).Outbox()
	ctx, mail := t.Context(), outrider.Task{Type: "Mail", Unique: "1"}
	write := func(tx outrider.Execer, want error) {
		for i, err := range []error{
			o.Add(ctx, tx, newEvent("A")), errorOf(o.AddTasks(ctx, tx, mail)), errorOf(o.ReplaceTask(ctx, tx, mail)),
			errorOf(o.MoveTask(ctx, tx, "Mail", "1", outrider.Due{})), errorOf(o.CancelTask(ctx, tx, "Mail", "1")),
			errorOf(o.StopTaskByKey(ctx, tx, "Mail", "1")), errorOf(o.StopTask(ctx, tx, outrider.NewID())),
		} {
			if !errors.Is(err, want) {
				t.Errorf("call %d with %T: got %v, want %v", i, tx, err, want)
			}
		}
	}
	wantRows := func(want int) {
		t.Helper()
		var rows int
		check(t, db.QueryRowContext(ctx, "select (select count(*) from outbox_events) + (select count(*) from outbox_tasks)").Scan(&rows))
		if rows != want {
			t.Errorf("%d events and tasks are stored, want %d", rows, want)
		}
	}
	write(db, outrider.ErrNoTransaction)
	tx, err := db.BeginTx(ctx, nil)
	check(t, err)
	write(tx, nil)
	check(t, tx.Rollback())
	wantRows(0)
	if _, found, err := o.FindTaskByKey(ctx, db, "Mail", "1"); found || err != nil {
		t.Errorf("the lookup returned %t, %v", found, err)
	}
	write(outrider.WithoutTransaction(db), nil)
	wantRows(2)
}

func TestCompleteRefusesAPool(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	statuses := make(chan string, 1)
	svc := open(t, service.Config{Database: url, Tasks: map[string]task.Type{"Mail": {Do: func(ctx context.Context, _ *store.Task) error {
		if err := task.Complete(ctx, db); !errors.Is(err, outrider.ErrNoTransaction) {
			t.Errorf("Complete returned %v", err)
		}
		var status string
		err := db.QueryRowContext(ctx, "select status from outbox_tasks").Scan(&status)
		statuses <- status
		return err
	}}}})
	check(t, errorOf(svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Mail"})))
	run(t, svc)
	if status := receive(t, statuses); status != "RUNNING" {
		t.Errorf("after the refused call, the task is %s", status)
	}
}
