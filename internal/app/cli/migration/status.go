package migration

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateStatusCmd struct {
	schema
}

func (*migrateStatusCmd) Help() string {
	return "Exit status: 0 if this version of the relay can use the tables; 3 if they are missing or too old (run migrate up); 4 if they are too new or were modified outside migrations; 1 for other errors, such as an unreachable database. " +
		"Without --source or --to, it checks all sources of the file, and exits with the first of 1, 4 and 3 that applies to any of them."
}

// The exit codes of migrate status alone.
const (
	exitMigrate = 3
	exitDrift   = 4
)

// StatusView is the result of migrate status.
type StatusView struct {
	// State is ok, missing, older, newer or changed.
	State   string   `json:"state"`
	Problem string   `json:"problem,omitempty"`
	Version int      `json:"version"`
	Newest  int      `json:"newest"`
	Drift   []string `json:"drift,omitempty"`
	stepsView
}

func (c *migrateStatusCmd) Run(t *selection.Table) (*output.Result, error) {
	c.absent = exitMigrate
	sources, err := c.severalSources(t)
	if err != nil {
		return nil, err
	}
	if sources != nil {
		return eachSource(t, sources, c.check)
	}
	return c.check(t)
}

// check reports on one source.
func (c *migrateStatusCmd) check(t *selection.Table) (*output.Result, error) {
	c.selectOutdatedCopies(t)
	return c.existing(t, func(src config.Source, o migrate.Options, db *sql.DB) (*output.Result, error) {
		tasks := migrate.Options{Dialect: o.Dialect, Schema: o.Schema, Set: migrate.Tasks}
		if c.alsoTasks(t, src) && migrate.Check(t.Ctx, db, o) == nil && migrate.Check(t.Ctx, db, tasks) != nil {
			o = tasks // report the set that needs attention
		}
		if also, err := c.alsoPositions(t, src, db); err != nil {
			return nil, err
		} else if also && migrate.Check(t.Ctx, db, o) == nil {
			if positions := (migrate.Options{Dialect: o.Dialect, Set: migrate.Positions}); migrate.Check(t.Ctx, db, positions) != nil {
				o = positions
			}
		}
		var all []setStatus
		for _, options := range c.eachSet(src, o) {
			status, err := c.statusOf(t, db, options)
			if err != nil {
				return nil, err
			}
			all = append(all, status)
		}
		return c.printStatuses(t, all)
	})
}

func (c *migrateStatusCmd) statusOf(t *selection.Table, db *sql.DB, o migrate.Options) (setStatus, error) {
	s, err := migrate.Status(t.Ctx, db, o)
	if err != nil {
		return setStatus{}, err
	}
	view := StatusView{Version: s.Version, Newest: s.Newest, Drift: s.Drift, stepsView: viewSteps(s.Steps)}
	problem := migrate.Check(t.Ctx, db, o)
	code, next := exitDrift, output.Runnable(outrider.Hint(problem), t.HintFlags)
	switch {
	case problem == nil && s.Version < s.Newest:
		view.State, code, next = "ok", command.ExitOK, "upgrade all relays, then: outrider migrate up"+c.flags(t)
	case problem == nil:
		view.State, code, next = "ok", command.ExitOK, c.served(t, "outrider status"+t.Args())
	case errors.Is(problem, migrate.ErrMissing) && s.Version == 0:
		view.State, code = "missing", exitMigrate
		if strings.Contains(next, "outrider migrate up") { // otherwise an existing table prevents it
			next = "outrider migrate up" + c.flags(t)
		}
	case errors.Is(problem, migrate.ErrOlder):
		view.State, code, next = "older", exitMigrate, strings.TrimPrefix(next, "run: ")
	case errors.Is(problem, migrate.ErrNewer):
		view.State = "newer"
	case errors.Is(problem, migrate.ErrDrift):
		view.State = "changed"
	default:
		return setStatus{}, problem
	}
	if problem != nil {
		view.Problem = problem.Error()
	}
	return setStatus{setStatusView{o.Set, view}, s, problem, code, next}, nil
}

func writeMigrateStatus(w io.Writer, s migrate.State, set migrate.Set, wrong error) {
	switch {
	case s.Version == 0 && set == migrate.Inbox:
		fmt.Fprintln(w, "there is no inbox in this database")
	case s.Version == 0 && set == migrate.Tasks:
		fmt.Fprintln(w, "there is no task table in this database")
	case s.Version == 0 && set == migrate.Ops:
		fmt.Fprintln(w, "there are no retention tables in this database")
	case s.Version == 0 && set == migrate.Capture:
		fmt.Fprintln(w, "there are no capture tables in this database")
	case s.Version == 0 && set == migrate.Positions:
		fmt.Fprintln(w, "the stream layout is not installed in this database")
	case s.Version == 0:
		fmt.Fprintln(w, "there is no outbox in this database")
	case s.Version == s.Newest:
		fmt.Fprintf(w, "version %d (latest)\n", s.Version)
	default:
		fmt.Fprintf(w, "version %d; the latest version in this build is %d\n", s.Version, s.Newest)
	}
	for _, x := range s.Steps {
		when := "not applied"
		if !x.AppliedAt.IsZero() {
			when = "applied " + output.When(x.AppliedAt)
		}
		fmt.Fprintf(w, "%04d %s: %s\n", x.Version, x.Name, when)
	}
	for _, d := range s.Drift {
		fmt.Fprintf(w, "schema drift: %s\n", d)
	}
	switch {
	case wrong == nil && len(s.Drift) > 0:
		fmt.Fprintln(w, "these changes are compatible with the relay")
	case errors.Is(wrong, migrate.ErrNewer), errors.Is(wrong, migrate.ErrDrift), errors.Is(wrong, migrate.ErrLayout):
		fmt.Fprintf(w, "this version of the relay cannot start: %v\n", wrong)
	}
}
