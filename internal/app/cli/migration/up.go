package migration

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/migrate"
)

type migrateUpCmd struct {
	schema
	// The Helm chart uses the variable, which an image without the flag ignores.
	CreateOnly bool   `env:"OUTRIDER_CREATE_ONLY" help:"Create missing sets of tables and missing capture, but do not upgrade or convert what exists. Use it before a rollout, while older relays still run."`
	Grant      string `placeholder:"USER" help:"Afterward, grant this user the privileges that migrate grants --role relay=USER prints. On MySQL, it can be NAME@HOST."`
}

func (*migrateUpCmd) Help() string {
	return "Without --source or --to, it migrates all sources of the file. If one fails, it continues with the others, and exits with 1. " +
		"If the source has a retention or operations block, the ops set is also migrated, unless --set or --to is given. " +
		"The same applies to the tasks set if it has destinations and workers. " +
		"A MySQL outbox with several destinations or `layout: stream` is converted to the stream layout. " +
		"If the source has capture, the slot or trigger is also created, and existing rows are copied. " +
		"An adopted table with several destinations gets a trigger, and a separate outbox for the copies of its rows."
}

func (c *migrateUpCmd) Run(t *selection.Table) (*output.Result, error) {
	ctx, stop := interruptible(t.Ctx)
	defer stop()
	t.Ctx = ctx
	sources, err := c.severalSources(t)
	if err != nil {
		return nil, err
	}
	if sources != nil {
		return c.migrateAll(t, sources)
	}
	return c.migrate(t, func(src config.Source) (*sql.DB, outrider.Dialect, error) {
		if err := checkBeforeMigration(t); err != nil {
			return nil, 0, err
		}
		return drivers.OpenDB(src)
	})
}

// interruptible returns a context that ends at the first SIGINT or SIGTERM, so that a statement that
// blocks the application is canceled on the server. A second signal ends the process at once.
func interruptible(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(parent, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

func checkBeforeMigration(t *selection.Table) error {
	warnings, err := drivers.Check(t.Ctx, t.Config, config.ToMigrate)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		t.Say("warning: %s", w)
	}
	return nil
}

func (c *migrateUpCmd) migrateAll(t *selection.Table, sources []config.Source) (*output.Result, error) {
	if err := checkBeforeMigration(t); err != nil {
		return nil, err
	}
	r, err := eachSource(t, sources, func(t *selection.Table) (*output.Result, error) {
		t.Say("migrating source %s", t.ChosenName()) // the notices that follow do not name it
		return c.migrate(t, drivers.OpenDB)
	})
	for _, warning := range drivers.SharedIDWarnings(t.Ctx, t.Config) {
		t.Say("warning: %s; for the fix, run: outrider doctor%s", warning, t.Args())
	}
	return r, err
}

// migrate applies the migrations of one source.
func (c *migrateUpCmd) migrate(t *selection.Table, openDB func(config.Source) (*sql.DB, outrider.Dialect, error)) (*output.Result, error) {
	return c.open(t, openDB, func(src config.Source, o migrate.Options, db *sql.DB) (*output.Result, error) {
		clusters, _ := dbcheck.Server{DB: db, Dialect: o.Dialect}.CheckGalera(t.Ctx) // the migration reports a failure to connect
		for _, f := range clusters {
			t.Say("warning: %s\n  fix: %s", f.Message, f.Fix)
		}
		plan := c.plan(t, src, o)
		done, err := plan.Apply(t.Ctx, db)
		if errors.Is(err, migrate.ErrNoVersion) {
			return nil, command.AsUsage(err)
		}
		if err == nil && plan.Layout == drivers.KeepLayout {
			err = c.warnOfMissingLayout(t, src, db)
		}
		if err == nil && c.Grant != "" {
			err = grantRelay(t, db, c.Grant)
		}
		if err != nil {
			return nil, err
		}
		if plan.Copies == nil {
			for _, warning := range t.UnusedCopiesWarnings(src) {
				t.Say("warning: %s", warning)
			}
		}
		return c.report(t, plan, done)
	})
}

// plan translates the flags. Without --set and --to, it covers all that the source's configuration needs.
func (c *migrateUpCmd) plan(t *selection.Table, src config.Source, o migrate.Options) drivers.Migration {
	o.Set = cmp.Or(o.Set, migrate.Stream)
	byDefault := c.Set == "" && c.To == 0
	plan := drivers.Migration{
		MigrateOptions: drivers.MigrateOptions{Warn: t.Warn, CreateOnly: c.CreateOnly},
		Source:         src, Sets: c.eachSet(src, o), Capture: byDefault || c.includesAll(),
		BeforeConversion: func() { t.Say("%s", conversionNotice) },
	}
	plan.BeforeCopy = func(table string, rows int64) {
		t.Say("copying %s of table %s for its further destinations; writes to the table wait until that ends, and Ctrl-C cancels it",
			output.Plural(int(rows), "row", "rows"), table)
	}
	if byDefault {
		plan.Sets = append(plan.Sets, c.furtherSets(t, src, o)...)
		plan.Layout = drivers.LayoutOfSource
	} else if c.namesPositions() && c.To == 0 { // the conversion applies this set
		plan.Layout = drivers.StreamLayout
		plan.Sets = slices.DeleteFunc(plan.Sets, func(o migrate.Options) bool { return o.Set == migrate.Positions })
	}
	if t.File != "" && src.IsMySQLOutbox() {
		plan.Destinations = t.Config.DestinationsOf(src.Name)
	}
	if copies, ok := t.Config.CopiesOf(src); ok && plan.Capture {
		plan.Copies = &copies
	}
	return plan
}

// UpView is the result of migrate up.
type UpView struct {
	stepsView
	OpsSteps  []stepView            `json:"ops_steps,omitempty"` // applied because the source has retention
	Capture   *capture.Result       `json:"capture,omitempty"`
	TaskSteps []stepView            `json:"task_steps,omitempty"` // applied because it has destinations and workers
	Sets      []setStepsView        `json:"sets,omitempty"`       // Steps by set, if --set names several
	Positions *conversionView       `json:"positions,omitempty"`
	Copies    *copiesView           `json:"copies,omitempty"`
	Deferred  []drivers.DeferredSet `json:"deferred,omitempty"`
}

func (c *migrateUpCmd) view(plan drivers.Migration, done drivers.Migrated) UpView {
	v := UpView{stepsView: viewSteps(nil), Capture: done.Capture, Deferred: done.Deferred}
	for i, o := range plan.Sets {
		switch set := viewSteps(done.Steps[o.Set]); {
		case c.severalSets():
			v.Sets, v.Steps = append(v.Sets, setStepsView{o.Set, set}), append(v.Steps, set.Steps...)
		case i == 0:
			v.Steps = set.Steps
		case o.Set == migrate.Tasks:
			v.TaskSteps = set.Steps
		default:
			v.OpsSteps = set.Steps
		}
	}
	if x := done.Conversion; x != nil {
		v.Positions = &conversionView{viewSteps(x.Steps), x.Converted, x.Destination, x.Unsettled}
	}
	if done.Copies != nil {
		v.Copies = &copiesView{done.Copies, copyLimits(*plan.Copies), *plan.Copies}
	}
	return v
}

func (c *migrateUpCmd) report(t *selection.Table, plan drivers.Migration, done drivers.Migrated) (*output.Result, error) {
	v, next := c.view(plan, done), c.afterUp(t)
	if !c.severalSets() {
		next = c.served(t, next)
	}
	return t.Result(v, func(w io.Writer) {
		for _, set := range v.Sets {
			if !done.Defers(set.Set) {
				writeSteps(w, string(set.Set)+": applied", done.Steps[set.Set], string(set.Set)+": up to date")
			}
		}
		if !c.severalSets() {
			v.writeApplied(w)
		}
		for _, d := range v.Deferred {
			fmt.Fprintf(w, "%s: kept at version %d of %d; after upgrading all relays, run migrate up without --create-only\n", d.Set, d.Version, d.Newest)
		}
		v.Positions.write(w)
		writeCaptureInstall(w, plan.Source, v.Capture)
		v.Copies.write(w)
	}, next), nil
}

// writeApplied lists the steps without the names of their sets.
func (v UpView) writeApplied(w io.Writer) {
	steps := slices.Concat(v.Steps, v.TaskSteps, v.OpsSteps)
	for _, s := range steps {
		fmt.Fprintf(w, "applied %04d %s\n", s.Version, s.Name)
	}
	switch {
	case len(steps) > 0, v.Positions.changed(), v.Copies.changed(), v.Deferred != nil:
	case v.Capture != nil && v.Capture.Changed:
		fmt.Fprintln(w, "the outbox tables are up to date")
	default:
		fmt.Fprintln(w, "nothing to do: no migrations to apply")
	}
}

func (c *migrateUpCmd) afterUp(t *selection.Table) string {
	if c.Grant != "" { // the relays have another login, and can have another file
		return "start the application or the relays that log in as " + output.Printable(c.Grant)
	}
	if t.File != "" {
		return "outrider run -c " + output.Quote(t.File)
	}
	return "outrider status" + t.Args()
}
