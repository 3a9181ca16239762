package cli

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

type cleanupService interface {
	RetentionStatus(context.Context, ops.RetentionRequest) (ops.RetentionStatus, error)
	CleanupHistory(context.Context, ops.CleanupHistoryRequest) (ops.CleanupHistory, error)
	PauseCleanup(context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupJob, error)
	ResumeCleanup(context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupJob, error)
}

// cleanupControl selects cleanup jobs for the commands that need no policy.
type cleanupControl struct {
	selection
	Table string `placeholder:"NAME" help:"Only the cleanup of this table, such as inbox_events. Default: all tables that are cleaned up."`
}

func (c *cleanupControl) command(name string) string {
	return cleanupCommand(name, &c.selection, c.Table)
}

// forEach calls action for the jobs in the file or, without one, for those in the database.
func (c *cleanupControl) forEach(a *app, action func(s cleanupService, table string) error) error {
	if c.Tasks && c.Table == "" {
		c.Table = "outbox_tasks"
	}
	c.Tasks = false
	if c.remote(a) {
		return withService(a, &c.selection, canInspect, func(s service) error { return c.forEachRecorded(a, s, action) })
	}
	sources, err := c.sources(a)
	if err != nil {
		return err
	}
	if c.File == "" {
		return drivers.WithRetention(a.config, sources[0], func(r *ops.Retention) error { return c.forEachRecorded(a, r, action) })
	}
	configured := cleanupSelection{File: c.File, Source: c.Source, Table: c.Table}
	return configured.forEach(a, sources, func(job drivers.CleanupJob) error {
		return drivers.WithRetention(a.config, job.Source, func(r *ops.Retention) error { return action(r, job.Table) })
	})
}

func (c *cleanupControl) forEachRecorded(a *app, s cleanupService, action func(cleanupService, string) error) error {
	if c.Table != "" {
		return action(s, c.Table)
	}
	status, err := s.RetentionStatus(a.ctx, ops.RetentionRequest{})
	if err != nil {
		return err
	}
	tables := status.Tables
	if len(tables) == 0 || status.Policy != nil && !slices.Contains(tables, status.Job.Table) {
		tables = append(tables, "") // the source's own table, whose job has not run yet
	}
	for _, table := range tables {
		if err := action(s, table); err != nil {
			return err
		}
	}
	return nil
}

type cleanupHistoryCmd struct {
	cleanupControl
	Limit int `default:"10" placeholder:"N" help:"Maximum number of runs per table. Default: 10."`
}

func (c *cleanupHistoryCmd) Run(a *app) error {
	if c.Limit < 1 {
		return usagef("--limit is %d; expected at least 1", c.Limit)
	}
	view := cleanupView{Runs: []ops.CleanupRun{}}
	err := c.forEach(a, func(s cleanupService, table string) error {
		history, err := s.CleanupHistory(a.ctx, ops.CleanupHistoryRequest{Table: table, Limit: c.Limit})
		if err == nil {
			view.Jobs, view.Runs = append(view.Jobs, history.Job), append(view.Runs, history.Runs...)
		}
		return err
	})
	var next string
	if slices.ContainsFunc(view.Jobs, func(j ops.CleanupJob) bool { return j.Paused }) {
		next = c.command("resume")
	} else if c.File != "" && !c.remote(a) {
		next = c.command("run --dry-run")
	}
	return printCleanup(a, view, view.writeHistory, next, err)
}

// cleanupChange has the flags of pause and resume.
type cleanupChange struct {
	cleanupControl
	Reason string `placeholder:"TEXT" help:"Reason for pausing or resuming cleanup, which is recorded with your name."`
}

type cleanupPauseCmd struct{ cleanupChange }

func (c *cleanupPauseCmd) Run(a *app) error { return c.apply(a, cleanupService.PauseCleanup, "resume") }

type cleanupResumeCmd struct{ cleanupChange }

func (c *cleanupResumeCmd) Run(a *app) error {
	return c.apply(a, cleanupService.ResumeCleanup, "history")
}

type cleanupMethod func(cleanupService, context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupJob, error)

// apply changes each job and prints the resulting states.
func (c *cleanupChange) apply(a *app, change cleanupMethod, next string) error {
	var view cleanupView
	err := c.forEach(a, func(s cleanupService, table string) error {
		job, err := change(s, a.ctx, a.actor(), ops.CleanupRequest{Table: table, Reason: c.Reason})
		if err == nil {
			view.Jobs = append(view.Jobs, job)
		}
		return err
	})
	return printCleanup(a, view, view.writeJobs, c.command(next), err)
}
