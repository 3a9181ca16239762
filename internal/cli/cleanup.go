package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

type cleanupCmd struct {
	Start   cleanupRunCmd     `cmd:"" name:"run" help:"Apply the retention periods now."`
	History cleanupHistoryCmd `cmd:"" help:"Show recent cleanup runs and whether cleanup is paused."`
	Pause   cleanupPauseCmd   `cmd:"" help:"Stop cleanup in all processes until it is resumed."`
	Resume  cleanupResumeCmd  `cmd:"" help:"Allow cleanup to run again."`
}

// cleanupSelection selects cleanup jobs. It has no --db, because only the file says which
// tables are cleaned and which destinations need their events.
type cleanupSelection struct {
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"For cleanup: the relays' configuration file."`
	Source string `placeholder:"NAME" help:"For cleanup: only this source. Default: all sources with a retention block."`
	Table  string `placeholder:"NAME" help:"For cleanup: only this table, such as outbox_tasks. Default: all tables with a retention period."`
}

func (s *cleanupSelection) database() *selection { return &selection{File: s.File, Source: s.Source} }

// command returns a cleanup command for the same jobs.
func (s *cleanupSelection) command(name string) string {
	return cleanupCommand(name, s.database(), s.Table)
}

func cleanupCommand(name string, s *selection, table string) string {
	command := "outrider cleanup " + name + s.flags()
	if table != "" {
		command += option("table", table)
	}
	return command
}

func (s *cleanupSelection) jobs(a *app, sources []config.Source) ([]drivers.CleanupJob, error) {
	var jobs []drivers.CleanupJob
	var tables []string
	for _, src := range sources {
		for _, job := range drivers.CleanupJobs(a.config, src) {
			tables = append(tables, job.Table)
			if s.Table == "" || s.Table == job.Table {
				jobs = append(jobs, job)
			}
		}
	}
	switch {
	case len(tables) == 0:
		return nil, outrider.WithHint(errors.New("retention is not configured"),
			"add a block such as `retention: {published: 14d, discarded: 30d}` to the source; see docs/guides/cleanup.md")
	case len(jobs) == 0:
		slices.Sort(tables)
		return nil, outrider.WithHint(usagef("table %q has no retention period", s.Table), "use one of: "+strings.Join(slices.Compact(tables), ", "))
	}
	return jobs, nil
}

// forEach calls action for each selected job, even after another job has failed. It returns
// all errors, with the hint of the first that has one.
func (s *cleanupSelection) forEach(a *app, sources []config.Source, action func(drivers.CleanupJob) error) error {
	jobs, err := s.jobs(a, sources)
	if err != nil {
		return err
	}
	var failed sourceFailures
	for _, job := range jobs {
		err := action(job)
		if err == nil {
			continue
		}
		if a.ctx.Err() != nil {
			return a.ctx.Err()
		}
		flags := s.database().of(job.Source.Name, len(a.config.Sources) > 1).flags()
		failed.add(fmt.Sprintf("source %s, table %s", job.Source.Name, job.Table), err, flags)
	}
	return failed.err()
}

// sourceFailures collects the errors of a command that continues with its other sources.
type sourceFailures struct {
	messages []string
	hint     string
}

// add records the error of a subject. The flags select its source in the hint.
func (f *sourceFailures) add(subject string, err error, flags string) {
	f.messages = append(f.messages, fmt.Sprintf("%s: %v", subject, err))
	f.hint = cmp.Or(f.hint, runnable(outrider.Hint(drivers.Explain(err)), flags))
}

// err returns all errors as one, with the first hint, or nil.
func (f *sourceFailures) err() error {
	if len(f.messages) == 0 {
		return nil
	}
	return outrider.WithHint(errors.New(printable(strings.Join(f.messages, "; "))), f.hint)
}

// cleanupProgress returns a function that reports a run's totals every two seconds.
func cleanupProgress(a *app, job drivers.CleanupJob) func(ops.Run) {
	last := time.Now()
	return func(r ops.Run) {
		if r.Outcome != ops.Running || time.Since(last) < 2*time.Second {
			return
		}
		last = time.Now()
		text := fmt.Sprintf("%d deleted, %d archived, %d erased", r.Deleted, r.Archived, r.Erased)
		if r.DryRun {
			text = fmt.Sprintf("%d to delete, %d to erase", r.Deleted, r.Erased)
		}
		if r.Waiting != "" {
			text += "; waiting because max_" + r.Waiting + " is exceeded"
		}
		a.say("source %s, table %s: %s", job.Source.Name, job.Table, text)
	}
}

// printCleanup prints the results of the jobs that have one, and returns the failure of the others.
func printCleanup(a *app, view cleanupView, text func(io.Writer), next string, failure error) error {
	if failure == nil {
		return a.print(view, text, next)
	}
	if len(view.Jobs)+len(view.Runs) > 0 {
		return errors.Join(failure, a.print(view, text, ""))
	}
	return failure
}

type cleanupRunCmd struct {
	cleanupSelection
	DryRun          bool `help:"Count the expired rows without changing anything."`
	IgnoreBlackouts bool `help:"Run even during a blackout window."`
}

func (*cleanupRunCmd) Help() string {
	return "Relays do this automatically. Progress is printed on standard error. Ctrl-C stops the run, and the next run continues it. " +
		"The exit code is 1 if any table was not completed, for example because its cleanup is paused or already running."
}

func (c *cleanupRunCmd) Run(a *app) error {
	ctx, stop := signal.NotifyContext(a.ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	a.ctx = ctx
	sources, err := c.database().sources(a)
	if err != nil {
		return err
	}
	var view cleanupView
	err = c.forEach(a, sources, func(job drivers.CleanupJob) error {
		cleaner, err := job.Open(ctx, a.logger(config.Log{Level: "warn"}), cleanupProgress(a, job), nil)
		if err != nil {
			return err
		}
		defer cleaner.Close()
		run, err := cleaner.RunOnce(ctx, ops.RunOptions{DryRun: c.DryRun, IgnoreBlackouts: c.IgnoreBlackouts})
		if run.Outcome != "" {
			run.Error = a.redact(run.Error)
			view.Runs = append(view.Runs, run.Report(job.Source.Name))
		}
		if errors.Is(err, ops.ErrBlackout) {
			return outrider.WithHint(err, "wait for the window to end, or add --ignore-blackouts")
		}
		return err
	})
	if err != nil && ctx.Err() != nil {
		err = outrider.WithHint(errors.New("cleanup was interrupted"), "run the same command again to continue; to keep relays from continuing, run: "+c.command("pause"))
	}
	if c.DryRun {
		return printCleanup(a, view, view.writePreview, c.command("run"), err)
	}
	return printCleanup(a, view, view.writeRuns, c.command("history"), err)
}
