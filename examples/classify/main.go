// Command classify finds out what kind of website each of many is, by an API that is slow and
// takes so many calls a second: one task for each new website, done by any number of processes.
//
// The tasks are in a table that the application has made for itself, or, with --outbox, in the
// one that comes with the outbox.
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
	"github.com/outrider-dev/outrider/task"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stderr); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintf(os.Stderr, "classify: %v; %s\n", err, outrider.Hint(err))
		os.Exit(1) //nolint:gocritic // nothing is left to stop
	}
}

func run(ctx context.Context, args []string, out io.Writer) (err error) {
	f := flag.NewFlagSet("classify", flag.ContinueOnError)
	f.SetOutput(out)
	dsn := f.String("db", "", "database URL: mysql://user:password@host:3306/name")
	outbox := f.Bool("outbox", false, "store tasks in outbox_tasks instead of the application's table")
	add := f.Int("add", 0, "add this number of websites and exit")
	api := f.String("api", "", "URL of the classification API")
	rate := f.Float64("rate", 10, "maximum API calls per second, across all processes")
	timeout := f.Duration("timeout", 290*time.Second, "timeout for one API call; keep it shorter than --lease")
	lease := f.Duration("lease", 5*time.Minute, "time after which an unrenewed claim on a task expires")
	rest := f.Duration("rest", 10*time.Minute, "delay before a failed task is retried")
	attempts := f.Int("attempts", 5, "maximum attempts per task")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *dsn == "" {
		return errors.New("--db is required; set it to the DSN of a MySQL database")
	}
	a, err := open(ctx, *dsn, *outbox)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.db.Close()) }()
	if *add > 0 {
		if err := a.addMany(ctx, *add); err != nil {
			return err
		}
		_, err = fmt.Fprintf(out, "%d websites stored; a task was enqueued for each new one\n", *add)
		return err
	}
	if *api == "" {
		return errors.New("--api is required; set it to the URL of the classification API")
	}
	tasks, closeTasks, err := a.tasks(ctx, *dsn, *lease, *rest)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeTasks()) }()
	w, err := task.New(task.Config{
		Tasks: tasks, Types: task.Types(classifyWebsite.Handle(a.classifier(*api))),
		Concurrency: 5, SharedRate: *rate, Timeout: *timeout, Grace: *timeout, MaxAttempts: *attempts,
	})
	if err != nil {
		return err
	}
	w.Run(ctx)
	return nil
}
