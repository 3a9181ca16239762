package service_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func errorOf[T any](_ T, err error) error { return err }

func TestRequireTransactionRefusesAPoolForWrites(t *testing.T) {
	t.Parallel()
	url, db := sqlite(t)
	o := open(t, service.Config{Database: url, Destinations: anyDestination, Tasks: anyTasks, Outbox: outrider.Config{RequireTransaction: true}}).Outbox()
	ctx, mail := t.Context(), outrider.Task{Type: "Mail", Unique: "1"}
	write := func(tx outrider.Execer, want error) {
		for i, err := range []error{
			o.Add(ctx, tx, newEvent("A")), errorOf(o.AddTasks(ctx, tx, mail)), errorOf(o.ReplaceTask(ctx, tx, mail)),
			errorOf(o.MoveTask(ctx, tx, "Mail", "1", outrider.Due{})), errorOf(o.CancelTask(ctx, tx, "Mail", "1")),
		} {
			if !errors.Is(err, want) {
				t.Errorf("call %d with %T: got %v, want %v", i, tx, err, want)
			}
		}
	}
	write(db, outrider.ErrNoTransaction)
	if _, found, err := o.FindTaskByKey(ctx, db, "Mail", "1"); found || err != nil {
		t.Errorf("the lookup returned %t, %v", found, err)
	}
	tx, err := db.Begin()
	check(t, err)
	defer tx.Rollback()
	write(tx, nil)
}

func TestCompleteWarnsOnceOfAPool(t *testing.T) {
	t.Parallel()
	url, db := sqlite(t)
	var log strings.Builder
	completed := make(chan error, 2)
	svc, err := service.New(t.Context(), service.Config{Database: url, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Tasks: map[string]task.Type{"Mail": {Do: func(ctx context.Context, _ *store.Task) error {
			completed <- task.Complete(ctx, db)
			return nil
		}}}})
	check(t, err)
	check(t, errorOf(svc.Outbox().AddTasks(t.Context(), db, outrider.Task{Type: "Mail"}, outrider.Task{Type: "Mail"})))
	stop := run(t, svc)
	check(t, receive(t, completed))
	check(t, receive(t, completed))
	stop()
	if strings.Count(log.String(), "tx.Statement.ConnPool") != 1 {
		t.Errorf("want one warning:\n%s", &log)
	}
}
