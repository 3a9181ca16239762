package cli

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// cleanupControl selects cleanup jobs for the commands that need no policy.
type cleanupControl struct {
	selection
	Table string `placeholder:"NAME" help:"Only the cleanup of this table, such as inbox_events. Default: all tables that are cleaned up."`
}

// forEach calls action for the jobs in the file or, without one, for those in the database.
func (c *cleanupControl) forEach(t *selectedTable, action func(s cleanupService, table string) error) error {
	if t.Tasks && c.Table == "" {
		c.Table = "outbox_tasks"
	}
	t.Tasks = false
	if t.remote() {
		_, err := withService(t, canInspect, func(s service) (any, error) { return nil, c.forEachRecorded(t, s, action) })
		return err
	}
	sources, err := t.sources()
	if err != nil {
		return err
	}
	if t.File == "" {
		return drivers.WithRetention(t.config, sources[0], func(r *ops.Retention) error { return c.forEachRecorded(t, r, action) })
	}
	configured := cleanupSelection{File: t.File, Source: t.Source, Table: c.Table}
	return configured.forEach(t, sources, func(job drivers.CleanupJob) error {
		return drivers.WithRetention(t.config, job.Source, func(r *ops.Retention) error { return action(r, job.Table) })
	})
}

func (c *cleanupControl) forEachRecorded(t *selectedTable, s cleanupService, action func(cleanupService, string) error) error {
	if c.Table != "" {
		return action(s, c.Table)
	}
	status, err := s.RetentionStatus(t.ctx, ops.RetentionRequest{})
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

func (c *cleanupHistoryCmd) Run(t *selectedTable) (*result, error) {
	if c.Limit < 1 {
		return nil, usagef("--limit is %d; expected at least 1", c.Limit)
	}
	view := cleanupView{Runs: []ops.CleanupRun{}}
	err := c.forEach(t, func(s cleanupService, table string) error {
		history, err := s.CleanupHistory(t.ctx, ops.CleanupHistoryRequest{Table: table, Limit: c.Limit})
		if err == nil {
			view.Jobs, view.Runs = append(view.Jobs, history.Job), append(view.Runs, history.Runs...)
		}
		return err
	})
	var next string
	if slices.ContainsFunc(view.Jobs, func(j ops.CleanupJob) bool { return j.Paused }) {
		next = cleanupCommand(t, "resume", c.Table)
	} else if t.File != "" && !t.remote() {
		next = cleanupCommand(t, "run --dry-run", c.Table)
	}
	return cleanupResult(t, view, view.writeHistory, next, err)
}

// cleanupChange has the flags of pause and resume.
type cleanupChange struct {
	cleanupControl
	Reason string `placeholder:"TEXT" help:"Reason for pausing or resuming cleanup, which is recorded with your name."`
}

type cleanupPauseCmd struct{ cleanupChange }

func (c *cleanupPauseCmd) Run(t *selectedTable) (*result, error) {
	return c.apply(t, cleanupService.PauseCleanup, "resume")
}

type cleanupResumeCmd struct{ cleanupChange }

func (c *cleanupResumeCmd) Run(t *selectedTable) (*result, error) {
	return c.apply(t, cleanupService.ResumeCleanup, "history")
}

type cleanupMethod func(cleanupService, context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupJob, error)

// apply changes each job and prints the resulting states.
func (c *cleanupChange) apply(t *selectedTable, change cleanupMethod, next string) (*result, error) {
	var view cleanupView
	err := c.forEach(t, func(s cleanupService, table string) error {
		job, err := change(s, t.ctx, t.actor(), ops.CleanupRequest{Table: table, Reason: c.Reason})
		if err == nil {
			view.Jobs = append(view.Jobs, job)
		}
		return err
	})
	return cleanupResult(t, view, view.writeJobs, cleanupCommand(t, next, c.Table), err)
}
