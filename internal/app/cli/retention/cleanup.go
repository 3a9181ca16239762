// Package retention has the commands cleanup and archive.
package retention

import (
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
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// Cleanup is the command cleanup.
type Cleanup struct {
	Start   cleanupRunCmd     `cmd:"" name:"run" help:"Apply the retention periods now."`
	History cleanupHistoryCmd `cmd:"" help:"Show recent cleanup runs and whether cleanup is paused."`
	Pause   cleanupPauseCmd   `cmd:"" help:"Stop cleanup in all processes until it is resumed."`
	Resume  cleanupResumeCmd  `cmd:"" help:"Allow cleanup to run again, and list the pauses that this lifts."`
}

// cleanupSelection selects cleanup jobs. It has no --db, because only the file says which
// tables are cleaned and which destinations need their events.
type cleanupSelection struct {
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"For cleanup: the relays' configuration file."`
	Source string `placeholder:"NAME" help:"For cleanup: only this source. Default: all sources with a retention block."`
	Table  string `placeholder:"NAME" help:"For cleanup: only this table, such as outbox_tasks. Default: all tables with a retention period."`
}

func (s *cleanupSelection) Selection() selection.Flags {
	return selection.Flags{File: s.File, Source: s.Source}
}

func cleanupCommand(t *selection.Table, name, table string) string {
	command := "outrider cleanup " + name + t.Args()
	if table != "" {
		command += output.Option("table", table)
	}
	return command
}

func (s *cleanupSelection) jobs(t *selection.Table, sources []config.Source) ([]drivers.CleanupJob, error) {
	var jobs []drivers.CleanupJob
	var tables []string
	for _, src := range sources {
		for _, job := range drivers.CleanupJobs(t.Config, src) {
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
		return nil, outrider.WithHint(command.Usagef("table %q has no retention period", s.Table), "use one of: "+strings.Join(slices.Compact(tables), ", "))
	}
	return jobs, nil
}

// forEach calls action for each selected job, even after another job has failed. It returns
// all errors, with the hint of the first that has one.
func (s *cleanupSelection) forEach(t *selection.Table, sources []config.Source, action func(drivers.CleanupJob) error) error {
	jobs, err := s.jobs(t, sources)
	if err != nil {
		return err
	}
	var failed selection.SourceFailures
	for _, job := range jobs {
		err := action(job)
		if err == nil {
			continue
		}
		if t.Ctx.Err() != nil {
			return t.Ctx.Err()
		}
		flags := t.Of(job.Source.Name, len(t.Config.Sources) > 1).HintFlags
		failed.Add(fmt.Sprintf("source %s, table %s", job.Source.Name, job.Table), err, flags)
	}
	return failed.Err()
}

// cleanupProgress returns a function that reports a run's totals every two seconds.
func cleanupProgress(t *selection.Table, job drivers.CleanupJob) func(ops.Run) {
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
		if r.ArchivesRemoved > 0 {
			text += ", " + expiredArchives(r.ArchivesRemoved) + " removed"
		}
		if r.Waiting != "" {
			text += "; waiting because max_" + r.Waiting + " is exceeded"
		}
		t.Say("source %s, table %s: %s", job.Source.Name, job.Table, text)
	}
}

// cleanupResult returns the results of the jobs that have one, and the failure of the others.
func cleanupResult(t *selection.Table, view CleanupView, text func(io.Writer), next string, failure error) (*output.Result, error) {
	if failure == nil {
		return t.Result(view, text, next), nil
	}
	if len(view.Jobs)+len(view.Runs) > 0 {
		return t.Result(view, text, ""), failure
	}
	return nil, failure
}

type cleanupRunCmd struct {
	cleanupSelection
	DryRun          bool   `help:"Count the expired rows without changing anything."`
	IgnoreBlackouts bool   `help:"Run even during a blackout window."`
	Release         string `placeholder:"DATABASE" help:"End this database's records of pauses and longer periods for archives, so that the configured keep applies. Use the name that a failed run or doctor prints, and preview it with --dry-run."`
}

func (*cleanupRunCmd) Help() string {
	return "Relays do this automatically. Progress is printed on standard error. Ctrl-C stops the run, and the next run continues it. " +
		"The exit code is 1 if any table was not completed, for example because its cleanup is paused or already running."
}

func (c *cleanupRunCmd) Run(t *selection.Table) (*output.Result, error) {
	ctx, stop := signal.NotifyContext(t.Ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	t.Ctx = ctx
	sources, err := t.Sources()
	if err != nil {
		return nil, err
	}
	var view CleanupView
	var jobs, compared int // compared counts those that have looked for the records of --release
	err = c.forEach(t, sources, func(job drivers.CleanupJob) error {
		jobs++
		cleaner, err := job.Open(ctx, t.Logger(config.Log{Level: "warn"}), cleanupProgress(t, job), nil)
		if err != nil {
			return err
		}
		defer cleaner.Close()
		run, err := cleaner.RunOnce(ctx, ops.RunOptions{DryRun: c.DryRun, IgnoreBlackouts: c.IgnoreBlackouts, Release: c.Release, By: t.Actor()})
		if run.Outcome != "" {
			run.Error = t.Redact(run.Error)
			view.Runs = append(view.Runs, run.Report(job.Source.Name))
		}
		if err == nil || errors.Is(err, ops.ErrArchivesProtected) {
			compared++
		}
		if errors.Is(err, ops.ErrBlackout) {
			return outrider.WithHint(err, "wait for the window to end, or add --ignore-blackouts")
		}
		return err
	})
	switch interrupted := err != nil && ctx.Err() != nil; {
	case interrupted && c.DryRun:
		err = errors.New("the dry run was interrupted; nothing was changed")
	case interrupted:
		err = outrider.WithHint(errors.New("cleanup was interrupted"), "run the same command again to continue; to keep relays from continuing, run: "+cleanupCommand(t, "pause", c.Table))
	case c.Release != "" && jobs > 0 && !slices.ContainsFunc(view.Runs, func(r ops.CleanupRun) bool { return r.Released != "" }):
		err = c.nothingReleased(err, compared == jobs)
	}
	if c.DryRun {
		return cleanupResult(t, view, view.writePreview, cleanupCommand(t, "run", c.Table)+output.OptionIfSet("release", c.Release), err)
	}
	return cleanupResult(t, view, view.writeRuns, cleanupCommand(t, "history", c.Table), err)
}

// nothingReleased adds to the failure of a run, which can be nil, that --release had no effect.
func (c *cleanupRunCmd) nothingReleased(failure error, compared bool) error {
	if !compared {
		return fmt.Errorf("nothing was released; %w", failure)
	}
	err := fmt.Errorf("nothing was released, because no record of database %q protects archives for longer than the configured period", c.Release)
	if failure != nil {
		return fmt.Errorf("%w; %w", err, failure)
	}
	return outrider.WithHint(err, "`outrider doctor` names the records that delay expiry, and their databases")
}
