package outriderpgx_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/outriderpgx"
)

func TestFindTask(t *testing.T) {
	t.Parallel()
	o, dsn, ctx := outbox(t, outrider.PayloadBytea), testdb.Postgres(t), t.Context()
	admin := stdlib.OpenDBFromPool(open(t, dsn, modes[0]))
	defer admin.Close()
	if _, err := migrate.Up(ctx, admin, migrate.Options{Dialect: outrider.Postgres, Set: migrate.Tasks}); err != nil {
		t.Fatal(err)
	}
	want := outrider.TaskStatus{ID: outrider.NewID(), State: outrider.TaskScheduled, DueAt: time.Unix(4e9, 1000).UTC()}
	if _, err := o.AddTasks(ctx, outrider.WithoutTransaction(admin), outrider.Task{ID: want.ID, Type: "T", AvailableAt: want.DueAt}); err != nil {
		t.Fatal(err)
	}
	for _, mode := range modes {
		db := outriderpgx.Tx(open(t, dsn, mode))
		if got, found, err := o.FindTask(ctx, db, want.ID); got != want || !found || err != nil {
			t.Errorf("%s: got %+v, %t, %v", mode, got, found, err)
		}
		if _, found, err := o.FindTaskByKey(ctx, db, "T", "absent"); found || err != nil {
			t.Errorf("%s: got %t, %v for an absent key", mode, found, err)
		}
		stopped := outrider.Task{ID: outrider.NewID(), Type: "T"}
		if _, err := o.AddTasks(ctx, outrider.WithoutTransaction(db), stopped); err != nil {
			t.Fatal(err)
		}
		if found, err := o.StopTask(ctx, outrider.WithoutTransaction(db), stopped.ID); !found || err != nil {
			t.Errorf("%s: StopTask returned %t, %v", mode, found, err)
		}
	}
}
