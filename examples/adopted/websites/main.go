// Command websites works through a queue of tasks that an application keeps in a table of
// its own: one at a time, with a pause between them.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/logsink"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/task"
)

// table says which column is what.
var table = rowstore.Table{
	Name: "website_category_classification_outbox", Order: []string{"created_at"}, AggregateType: "=website", AggregateID: "website_id", Type: "=Classify",
	CreatedAt: "created_at", Status: &rowstore.Status{Publishing: "PROCESSING", Published: "COMPLETED", Failed: "FAILED", Discarded: "COMPLETED"},
	Attempts: "attempt_count", AttemptsCount: "claims", Error: "last_error_message",
	ClaimedAt: "attempted_at", StuckAfter: 5 * time.Minute, // a worker that needs longer is taken for dead
	Version: "version",
}

// classify has no argument, because the table has no payload.
var classify = task.Define[struct{}]("Classify")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "websites:", err, outrider.Hint(err))
		os.Exit(1) //nolint:gocritic // nothing is left to stop
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	f := flag.NewFlagSet("websites", flag.ContinueOnError)
	dsn := f.String("db", "", "database URL: mysql://user:password@host:3306/name")
	api := f.String("api", "", "URL of the classification API; without it, tasks are only printed")
	every := f.Duration("every", time.Second, "interval between tasks")
	rest := f.Duration("rest", 10*time.Minute, "delay before a failed task is retried")
	if err := f.Parse(args); err != nil {
		return err
	}
	lines, err := logsink.New(logsink.Config{Writer: out})
	if err != nil {
		return err
	}
	send := func(ctx context.Context, t *task.Of[struct{}]) error {
		if *api == "" {
			return task.Send(lines, "classifier")(ctx, t.Task)
		}
		category, err := ask(ctx, *api, t.ID, t.AggregateID)
		if err == nil {
			fmt.Fprintf(out, "%s: %q\n", t.AggregateID, category)
		}
		return err
	}
	svc, err := service.New(ctx, service.Config{
		Database: *dsn,
		Table:    &table,
		Tasks:    task.Types(classify.Handle(send)),
		Worker:   service.Worker{Name: "classifier", Concurrency: 1, Every: *every, RetryDelay: *rest},
		YAML:     []byte("relay: {soft_timeout: 5m}"), // the wait at a shutdown
	})
	if err != nil {
		return err
	}
	return svc.Run(ctx)
}
