package examples

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/task"
)

// website is the class Classify of the Spring example.
type website struct {
	ID int64 `json:"websiteId"`
}

var classify = task.Define[website]("Classify")

func TestSpringAndGoExchangeTasks(t *testing.T) {
	t.Parallel()
	d, _ := deployWebsites(t)
	app := d.startSpring("--outrider.worker.every=1h") // it runs only the first task
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.MySQL})
	d.must(err)
	d.exec("insert into websites (id, url) values (9007199254740993, 'go.example')")
	tx, err := d.db.BeginTx(t.Context(), nil)
	d.must(err)
	d.must(classify.Add(t.Context(), outbox, tx, website{ID: 9007199254740993}))
	d.must(tx.Commit())
	d.await(1, "websites where category = 'about go.example'")

	d.addWebsites(0, 1)
	d.must(app.Process.Signal(syscall.SIGTERM))
	<-app.exited
	table, err := mystore.OpenTable(t.Context(), mystore.Config{DSN: d.dsn}, rowstore.OutboxTasks)
	d.must(err)
	defer table.Close()
	tasks, err := table.Tasks(t.Context(), "tasks", time.Second)
	d.must(err)
	running, stop := context.WithTimeout(t.Context(), testkit.Patience)
	defer stop()
	worker, err := task.New(task.Config{Tasks: tasks, Types: task.Types(classify.Handle(func(ctx context.Context, t *task.Of[website]) error {
		defer stop()
		_, err := d.db.ExecContext(ctx, "update websites set category = 'by Go' where id = ?", t.Args.ID)
		return err
	}))})
	d.must(err)
	worker.Run(running)
	d.expect(1, "websites where url = 'site-0.example' and category = 'by Go'")
}
