package migration

import (
	"database/sql"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateDownCmd struct {
	installation
	Release string `placeholder:"VERSION" help:"Return every set to the newest version that this release knows, such as 0.10.0."`
	Force   bool   `help:"Continue even if that drops events, tasks or records, or stops a running process."`
}

func (*migrateDownCmd) Help() string {
	return "With --release, it covers every set of every source, including the copies of adopted tables, and checks all of them before it changes any. " +
		"Otherwise it reverts one set, and without --to, it drops that set's tables."
}

func (c *migrateDownCmd) Run(t *selection.Table) (*output.Result, error) {
	release, err := c.parseRelease(c.Release, migrate.Releases())
	if err != nil {
		return nil, err
	}
	if err := c.selectApplication(t); err != nil {
		return nil, err
	}
	if release != "" {
		return c.returnTo(t, release)
	}
	if c.severalSets() {
		return nil, outrider.WithHint(command.Usagef("without --release, migrate down reverts one set at a time"),
			"name one set with --set; to keep the tables but empty them, use: outrider migrate truncate"+t.Args())
	}
	return c.existing(t, func(_ config.Source, o migrate.Options, db *sql.DB) (*output.Result, error) {
		return c.revertSet(t, o, db)
	})
}

func (c *migrateDownCmd) revertSet(t *selection.Table, o migrate.Options, db *sql.DB) (*output.Result, error) {
	if err := refuseDropWhileCapturing(t, o, db); err != nil {
		return nil, err
	}
	o.Force = c.Force
	steps, err := migrate.Down(t.Ctx, db, o)
	if errors.Is(err, migrate.ErrNoVersion) {
		return nil, command.AsUsage(err)
	}
	if err != nil {
		return nil, err
	}
	none := "nothing to do: there are no tables"
	if len(steps) == 0 {
		s, err := migrate.Status(t.Ctx, db, o)
		if err != nil {
			return nil, err
		}
		if s.Version > 0 {
			none = fmt.Sprintf("nothing to do: the tables are already at version %d", s.Version)
		}
	}
	return t.Result(viewSteps(steps), func(w io.Writer) {
		writeSteps(w, "removed", steps, none)
	}, "outrider migrate status"+c.flags(t)), nil
}

// reversal is one set that returns to a release.
type reversal struct {
	Source string      `json:"source"`
	Set    migrate.Set `json:"set"`
	Copies bool        `json:"copies,omitempty"`
	// Version is the newest that the release knows.
	Version int `json:"version"`
	stepsView

	source  config.Source
	options migrate.Options
	table   *selection.Table
}

func (r *reversal) label() string {
	if r.table.OneOfSeveral {
		return "source " + r.Source + ", " + setLabel(r.Set, r.Copies)
	}
	return setLabel(r.Set, r.Copies)
}

// with calls step with the set's database.
func (r *reversal) with(step func(*sql.DB) error) error {
	db, _, err := drivers.OpenMigrationDB(r.source)
	if err == nil {
		defer db.Close() // each step has committed or failed
		err = drivers.Explain(step(db))
	}
	if err != nil {
		return outrider.WithHint(fmt.Errorf("%s: %w", r.label(), err), output.Runnable(outrider.Hint(err), r.table.HintFlags))
	}
	return nil
}

// returnTo reverts every set. After an error, the result has the steps that were reverted before it.
func (c *migrateDownCmd) returnTo(t *selection.Table, release string) (*output.Result, error) {
	plan, err := c.planReturn(t, release)
	if err != nil {
		return nil, drivers.Explain(err)
	}
	for _, r := range plan {
		if err := r.with(func(db *sql.DB) error { return migrate.CheckDown(t.Ctx, db, r.options) }); err != nil {
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
	}
	if err := c.refuseStoppingProcesses(t, plan, release); err != nil {
		return nil, err
	}
	next := "start release " + release
	if c.Set != "" { // the other sets can still be too new for that release
		next = "to revert the other sets: outrider migrate down --release " + release + t.Args()
	}
	for i, r := range plan {
		err = r.with(func(db *sql.DB) error {
			steps, err := migrate.Down(t.Ctx, db, r.options)
			r.stepsView = viewSteps(steps)
			return err
		})
		if err != nil {
			plan, next = plan[:i], ""
			if len(r.Steps) > 0 {
				plan = append(plan, r)
			}
			break
		}
	}
	view := struct {
		Sets []*reversal `json:"sets"`
	}{plan}
	return t.Result(view, func(w io.Writer) {
		for _, r := range plan {
			for _, step := range r.Steps {
				fmt.Fprintf(w, "%s: removed %04d %s\n", r.label(), step.Version, step.Name)
			}
			if len(r.Steps) == 0 {
				fmt.Fprintf(w, "%s: nothing to revert\n", r.label())
			}
		}
	}, next), err
}

func (c *migrateDownCmd) planReturn(t *selection.Table, release string) (plan []*reversal, _ error) {
	named, err := c.sets()
	if err != nil {
		return nil, err
	}
	tables, err := c.eachTable(t)
	if err != nil {
		return nil, err
	}
	for _, table := range tables {
		origin, err := table.OneSource()
		if err != nil {
			return nil, err
		}
		reversals, err := c.reversalsOf(table, origin, release)
		if err != nil && table.OneOfSeveral {
			return nil, fmt.Errorf("nothing was changed: source %s: %w", origin.Name, err)
		} else if err != nil {
			return nil, err
		}
		plan = append(plan, reversals...)
	}
	plan = slices.DeleteFunc(plan, func(r *reversal) bool { return len(named) > 0 && !slices.Contains(named, r.Set) })
	if len(plan) == 0 {
		return nil, outrider.WithHint(errors.New("there are no tables to revert"), "check the database and the schema")
	}
	return plan, nil
}

// reversalsOf returns the sets of a source and of its copies, each before those on which it depends.
func (c *migrateDownCmd) reversalsOf(t *selection.Table, origin config.Source, release string) (reversals []*reversal, _ error) {
	if err := refuseOtherSchema(t, origin, "down"); err != nil {
		return nil, err
	}
	sources, err := drivers.WithExistingCopies(t.Ctx, origin)
	if err != nil {
		return nil, err
	}
	for _, src := range sources {
		sets, err := drivers.ExistingSets(t.Ctx, src)
		if err != nil {
			return nil, err
		}
		for _, set := range slices.Backward(sets) {
			o := drivers.SetOptions(src, set)
			o.Force = c.Force
			if o.To, err = migrate.ReleaseVersion(o, release); err != nil {
				return nil, err
			}
			reversals = append(reversals, &reversal{Source: origin.Name, Set: set, Copies: src.Copies != nil, Version: o.To, source: src, options: o, table: t})
		}
	}
	return reversals, nil
}

// refuseStoppingProcesses protects the processes of this release, which cannot run on the tables of one before migrate.RequiredRelease.
func (c *migrateDownCmd) refuseStoppingProcesses(t *selection.Table, plan []*reversal, release string) error {
	if c.Force || slices.Contains(supportedReleases(), release) {
		return nil
	}
	var sources []config.Source
	for _, r := range plan {
		if !slices.ContainsFunc(sources, func(s config.Source) bool { return s.Name == r.source.Name }) {
			sources = append(sources, r.source)
		}
	}
	running, err := drivers.FindRunning(t.Ctx, sources, func(p drivers.Process) bool { return !p.IsOlder() }, sayWaiting(t))
	if err != nil || running == nil {
		return err
	}
	return outrider.WithHint(fmt.Errorf("nothing was changed: %s cannot run on the tables of release %s", output.Printable(running.String()), release),
		"first roll back to release "+migrate.RequiredRelease+", or stop all relays and workers")
}

// supportedReleases are those on whose tables this program runs.
func supportedReleases() []string {
	all := migrate.Releases()
	return all[slices.Index(all, migrate.RequiredRelease):]
}

func sayWaiting(t *selection.Table) func([]drivers.Process) {
	return func(found []drivers.Process) {
		t.Say("checking whether %s is still running; this can take 150 seconds, or its lease_ttl if that is longer", output.Printable(found[0].String()))
	}
}
