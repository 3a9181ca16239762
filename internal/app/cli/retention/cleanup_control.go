package retention

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/ops"
)

// cleanupControl selects cleanup jobs for the commands that need no policy.
type cleanupControl struct {
	selection.Flags
	Table string `placeholder:"NAME" help:"Only the cleanup of this table, such as inbox_events. Default: all tables of the source."`
}

type cleanupAction func(s selection.CleanupService, table string) error

// forEach calls action for each selected job, even after another has failed.
func (c *cleanupControl) forEach(t *selection.Table, action cleanupAction) error {
	wholeSource := c.Table == "" && !t.Tasks // which includes the copies of an adopted table
	if t.Remote() {
		err := c.forEachOfServer(t, action)
		if name, found := t.RemoteCopies(); found && wholeSource {
			copies := *t
			copies.Source = name
			err = cmp.Or(err, c.forEachOfServer(&copies, action))
		}
		return err
	}
	whole := *t // with --tasks, loading the file would hide the other tables
	whole.Tasks = false
	sources, err := whole.Sources()
	if err != nil {
		return err
	}
	t.Config, t.HintFlags = whole.Config, whole.HintFlags
	if copies, ok := t.Config.CopiesOf(sources[0]); ok && wholeSource && len(sources) == 1 {
		sources = append(sources, copies)
	}
	if cleaned := slices.DeleteFunc(slices.Clone(sources), func(s config.Source) bool { return s.Retention == nil }); len(cleaned) > 0 {
		sources = cleaned
	}
	return c.forEachSource(t, sources, action)
}

func (c *cleanupControl) forEachOfServer(t *selection.Table, action cleanupAction) error {
	_, err := selection.WithService(t, selection.CanInspect, func(s selection.Service) (any, error) {
		return nil, forEachTable(t, s, c.Table, action)
	})
	return err
}

// forEachSource accepts a table that any of the sources has.
func (c *cleanupControl) forEachSource(t *selection.Table, sources []config.Source, action cleanupAction) error {
	var failed, unknown selection.SourceFailures
	found := false
	for _, src := range sources {
		table := c.Table
		if tasks := src.TaskTable(); t.Tasks {
			table = cmp.Or(table, tasks.TableName())
		}
		err := drivers.WithRetention(t.Config, src, func(r *ops.Retention) error { return forEachTable(t, r, table, action) })
		flags := t.Of(src.Name, len(t.Config.Sources) > 1).HintFlags
		if errors.Is(err, ops.ErrNotFound) {
			unknown.Add("source "+src.Name, err, flags)
		} else if found = true; err != nil {
			failed.Add("source "+src.Name, err, flags)
		}
	}
	if !found {
		return unknown.Err()
	}
	return cmp.Or(t.Ctx.Err(), failed.Err())
}

// forEachTable calls action for the named table, or else for each one of the source.
func forEachTable(t *selection.Table, s selection.CleanupService, named string, action cleanupAction) error {
	if named != "" {
		return action(s, named)
	}
	status, err := s.RetentionStatus(t.Ctx, ops.RetentionRequest{})
	switch {
	case err != nil:
		return err
	case len(status.Tables) == 0: // the action reports why
		return action(s, "")
	case t.Tasks:
		return action(s, status.Job.Table)
	}
	for _, table := range status.Tables {
		err = cmp.Or(err, action(s, table))
	}
	return err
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
	} else if t.File != "" && !t.Remote() && !t.Tasks {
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

type cleanupMethod func(selection.CleanupService, context.Context, ops.Actor, ops.CleanupRequest) (ops.CleanupChange, error)

// apply changes each job and prints the resulting states.
func (c *cleanupChange) apply(t *selection.Table, change cleanupMethod, next string) (*output.Result, error) {
	var view CleanupView
	err := c.forEach(t, func(s selection.CleanupService, table string) error {
		result, err := change(s, t.Ctx, t.Actor(), ops.CleanupRequest{Table: table, Reason: c.Reason})
		if errors.Is(err, ops.ErrNotFound) && table != "" && c.Table == "" && !t.Tasks {
			return nil // it is listed only for its stored pause
		}
		if job := result.CleanupJob; err == nil {
			job.Warning = output.RunnableRelease(job.Warning, t.Of(job.Source, t.Config != nil && len(t.Config.Sources) > 1).HintFlags)
			view.Jobs = append(view.Jobs, job)
		}
		return err
	})
	return cleanupResult(t, view, view.writeJobs, cleanupCommand(t, next, c.Table), err)
}
