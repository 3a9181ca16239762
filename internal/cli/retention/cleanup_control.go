package retention

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/internal/cli/command"
	"github.com/outrider-dev/outrider/internal/cli/output"
	"github.com/outrider-dev/outrider/internal/cli/selection"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// cleanupControl selects cleanup jobs for the commands that need no policy.
type cleanupControl struct {
	selection.Flags
	Table string `placeholder:"NAME" help:"Only the cleanup of this table, such as inbox_events. Default: all tables that are cleaned up."`
}

// forEach calls action for the jobs in the file or, without one, for those in the database.
func (c *cleanupControl) forEach(t *selection.Table, action func(s selection.CleanupService, table string) error) error {
	if t.Tasks && c.Table == "" {
		c.Table = "outbox_tasks"
	}
	t.Tasks = false
	if t.Remote() {
		_, err := selection.WithService(t, selection.CanInspect, func(s selection.Service) (any, error) { return nil, c.forEachRecorded(t, s, action) })
		return err
	}
	sources, err := t.Sources()
	if err != nil {
		return err
	}
	if t.File == "" {
		return drivers.WithRetention(t.Config, sources[0], func(r *ops.Retention) error { return c.forEachRecorded(t, r, action) })
	}
	configured := cleanupSelection{File: t.File, Source: t.Source, Table: c.Table}
	return configured.forEach(t, sources, func(job drivers.CleanupJob) error {
		return drivers.WithRetention(t.Config, job.Source, func(r *ops.Retention) error { return action(r, job.Table) })
	})
}

func (c *cleanupControl) forEachRecorded(t *selection.Table, s selection.CleanupService, action func(selection.CleanupService, string) error) error {
	if c.Table != "" {
		return action(s, c.Table)
	}
	status, err := s.RetentionStatus(t.Ctx, ops.RetentionRequest{})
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

func (c *cleanupHistoryCmd) Run(t *selection.Table) (*output.Result, error) {
	if c.Limit < 1 {
		return nil, command.Usagef("--limit is %d; expected at least 1", c.Limit)
	}
	view := CleanupView{Runs: []ops.CleanupRun{}}
	err := c.forEach(t, func(s selection.CleanupService, table string) error {
		history, err := s.CleanupHistory(t.Ctx, ops.CleanupHistoryRequest{Table: table, Limit: c.Limit})
		if err == nil {
			view.Jobs, view.Runs = append(view.Jobs, history.Job), append(view.Runs, history.Runs...)
		}
		return err
	})
	var next string
	if slices.ContainsFunc(view.Jobs, func(j ops.CleanupJob) bool { return j.Paused }) {
		next = cleanupCommand(t, "resume", c.Table)
	} else if t.File != "" && !t.Remote() {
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

func (c *cleanupPauseCmd) Run(t *selection.Table) (*output.Result, error) {
	return c.apply(t, selection.CleanupService.PauseCleanup, "resume")
}

type cleanupResumeCmd struct{ cleanupChange }

func (c *cleanupResumeCmd) Run(t *selection.Table) (*output.Result, error) {
	return c.apply(t, selection.CleanupService.ResumeCleanup, "history")
}

type cleanupMethod func(selection.CleanupService, context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupJob, error)

// apply changes each job and prints the resulting states.
func (c *cleanupChange) apply(t *selection.Table, change cleanupMethod, next string) (*output.Result, error) {
	var view CleanupView
	err := c.forEach(t, func(s selection.CleanupService, table string) error {
		job, err := change(s, t.Ctx, t.Actor(), ops.CleanupRequest{Table: table, Reason: c.Reason})
		if err == nil {
			job.Warning = output.RunnableRelease(job.Warning, t.Of(job.Source, t.Config != nil && len(t.Config.Sources) > 1).HintFlags)
			view.Jobs = append(view.Jobs, job)
		}
		return err
	})
	return cleanupResult(t, view, view.writeJobs, cleanupCommand(t, next, c.Table), err)
}
