package migration

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateStatusCmd struct {
	installation

	// withoutOutbox has the sets of a database that --db selects, if it has other tables than outbox_events.
	withoutOutbox []migrate.Set
}

// upCommand returns the command that upgrades the sets. With only --db, it would also create outbox_events.
func (c *migrateStatusCmd) upCommand(t *selection.Table) string {
	var names []string
	for _, set := range c.withoutOutbox {
		names = append(names, string(set))
	}
	return "outrider migrate up" + c.flags(t) + output.OptionIfSet("set", strings.Join(names, ","))
}

func (*migrateStatusCmd) Help() string {
	return "With a configuration file, it also applies the checks of a start to the file and the tables, unless --set or --to is given. It writes nothing. " +
		"Exit status: 0 if outrider run would start; 3 if tables that it needs are missing or too old (run migrate up); 4 if they are too new or were modified outside migrations; " +
		"1 for other errors, such as a setting that the start refuses or an unreachable database. " +
		"Without --source or --to, it checks all sources of the file, and exits with the first of 1, 4 and 3 that applies to any of them."
}

// The exit codes of migrate status alone.
const (
	exitMigrate = 3
	exitDrift   = 4
)

// StatusView is the result of migrate status.
type StatusView struct {
	// State is ok, missing, older, newer, changed or unreadable.
	State   string   `json:"state"`
	Problem string   `json:"problem,omitempty"`
	Version int      `json:"version"`
	Newest  int      `json:"newest"`
	Drift   []string `json:"drift,omitempty"`
	stepsView
}

func (c *migrateStatusCmd) Run(t *selection.Table) (r *output.Result, err error) {
	c.absent = exitMigrate
	if err := c.selectApplication(t); err != nil {
		return nil, err
	}
	sources, err := c.severalSources(t)
	if err != nil {
		return nil, err
	}
	if sources != nil {
		r, err = eachSource(t, sources, c.check)
	} else {
		r, err = c.check(t)
	}
	if r == nil || !c.checksStart(t) || c.Embedded { // only the application can complete its file
		return r, err
	}
	if _, refusal := drivers.Check(t.Ctx, t.Config, config.ToRun); refusal != nil {
		return refused(r, refusal)
	}
	return r, err
}

func (c *migrateStatusCmd) checksStart(t *selection.Table) bool { return t.File != "" && c.coversAll() }

// refused adds the reason for which a start would fail to the report of the tables.
func refused(r *output.Result, reason error) (*output.Result, error) {
	r.Next = ""
	return r, &command.ExitError{Err: fmt.Errorf("this release would not start: %w", reason), Code: command.ExitFailed}
}

// check reports on one source and its copies.
func (c *migrateStatusCmd) check(t *selection.Table) (*output.Result, error) {
	return c.existing(t, func(src config.Source, o migrate.Options, db *sql.DB) (*output.Result, error) {
		o.Set = cmp.Or(o.Set, migrate.Stream)
		all, err := c.statusesOf(t, src, o, db)
		if err != nil {
			return nil, err
		}
		copies, needed, err := c.copiesOf(t, src)
		if err != nil {
			return nil, err
		}
		for _, each := range copies {
			statuses, err := c.statusesOfCopies(t, each, needed)
			if err != nil {
				return nil, err
			}
			all = append(all, statuses...)
		}
		r, err := printStatuses(t, all)
		if err != nil || !c.checksStart(t) || c.Embedded && src.Table == nil {
			return r, err
		}
		if err := drivers.CheckSourceStart(t.Ctx, t.Config, src); err != nil {
			return refused(r, err)
		}
		return r, nil
	})
}

func (c *migrateStatusCmd) statusesOf(t *selection.Table, src config.Source, o migrate.Options, db *sql.DB) (all []setStatus, _ error) {
	sets, err := c.coveredSets(t, src, o, db)
	if err != nil {
		return nil, err
	}
	for _, set := range sets {
		status, err := c.statusOf(t, db, set)
		if err != nil {
			return nil, err
		}
		all = append(all, status)
	}
	return all, nil
}

func (c *migrateStatusCmd) statusesOfCopies(t *selection.Table, src config.Source, needed bool) ([]setStatus, error) {
	if err := drivers.CheckTables(t.Ctx, src); errors.Is(err, drivers.ErrCopiesMissing) {
		view := setStatusView{migrate.Stream, true, StatusView{State: "missing", Problem: err.Error(), stepsView: viewSteps(nil)}}
		return []setStatus{{setStatusView: view, problem: err, needed: needed, code: exitMigrate, next: "outrider migrate up" + c.flags(t)}}, nil
	}
	db, _, err := drivers.OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	all, err := c.statusesOf(t, src, drivers.SetOptions(src, migrate.Stream), db)
	for i := range all {
		all[i].Copies, all[i].needed = true, all[i].needed && needed
	}
	return all, err
}

func (c *migrateStatusCmd) statusOf(t *selection.Table, db *sql.DB, set coveredSet) (setStatus, error) {
	s, err := migrate.Status(t.Ctx, db, set.Options)
	if err != nil {
		return setStatus{}, err
	}
	view := StatusView{Version: s.Version, Newest: s.Newest, Drift: s.Drift, stepsView: viewSteps(s.Steps)}
	problem := migrate.Check(t.Ctx, db, set.Options)
	if set.Set == migrate.Positions && !set.needed && errors.Is(problem, migrate.ErrLayout) { // the tables exist, but nothing uses them
		problem = nil
	}
	code, next := exitDrift, output.Runnable(outrider.Hint(problem), t.HintFlags)
	switch {
	case problem == nil && s.Version < s.Newest:
		view.State, code, next = "ok", command.ExitOK, "upgrade all relays, then: "+c.upCommand(t)
	case problem == nil && c.Embedded:
		view.State, code, next = "ok", command.ExitOK, deployApplication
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
	case !set.needed: // MySQL hides the tables on which the login has no privileges
		view.State, code, view.Drift = "unreadable", command.ExitOK, nil
		next = c.served(t, "outrider status"+t.Args())
	default:
		return setStatus{}, problem
	}
	if problem != nil {
		view.Problem = problem.Error()
	}
	return setStatus{setStatusView{Set: set.Set, StatusView: view}, s, problem, set.needed, code, next}, nil
}
