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
	"strings"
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
	installation
	// The Helm chart uses the variable, which an image without the flag ignores.
	CreateOnly bool   `env:"OUTRIDER_CREATE_ONLY" help:"Create missing sets of tables and missing capture, but do not upgrade or convert what exists. Use it before a rollout, while older relays still run."`
	Release    string `placeholder:"VERSION" help:"Stop at the newest versions that this release knows, such as 0.10.0, so that its relays and workers can still start."`
	Force      bool   `help:"Also apply the migrations that a running relay or worker does not know. That process cannot start again."`
	Grant      string `placeholder:"USER" help:"Afterward, grant this user the privileges that migrate grants --role relay=USER prints. On MySQL, it can be NAME@HOST."`
}

func (*migrateUpCmd) Help() string {
	return "Without --source or --to, it migrates all sources of the file. If one fails, it continues with the others, and exits with 1. " +
		"It upgrades every set that exists, unless --set or --to is given. " +
		"It defers the migrations that a running relay or worker does not know, and waits up to 150 seconds for the record of a killed one to expire. " +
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
	var err error
	if c.Release, err = c.parseRelease(c.Release, supportedReleases()); err != nil {
		return nil, err
	}
	if err := c.selectApplication(t); err != nil {
		return nil, err
	}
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
	if t.Embedded { // only the application can complete its file
		return nil
	}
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
		plan, err := c.plan(t, src, o)
		if err != nil {
			return nil, err
		}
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
		if plan.Copies == nil && !c.Embedded {
			for _, warning := range t.UnusedCopiesWarnings(src) {
				t.Say("warning: %s", warning)
			}
		}
		return c.report(t, plan, done)
	})
}

// plan translates the flags. Without --set and --to, it covers all that the source's configuration needs, and all that exists.
func (c *migrateUpCmd) plan(t *selection.Table, src config.Source, o migrate.Options) (drivers.Migration, error) {
	o.Set = cmp.Or(o.Set, migrate.Stream)
	byDefault := c.coversAll()
	plan := drivers.Migration{
		MigrateOptions: drivers.MigrateOptions{Warn: t.Warn, CreateOnly: c.CreateOnly, Release: c.Release},
		Source:         src, Sets: c.eachSet(src, o), Capture: byDefault || c.includesAll(), Existing: byDefault || c.includesAll(),
		BeforeConversion: func() { t.Say("%s", conversionNotice) },
	}
	if !c.Force && !c.CreateOnly {
		plan.Rollout = &drivers.Rollout{Origin: src, OnlyRelaysAdopt: onlyRelaysAdopt(t), Waiting: sayWaiting(t)}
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
	if !slices.ContainsFunc(plan.Sets, func(o migrate.Options) bool { return o.Set != migrate.Inbox }) && !byDefault {
		return plan, nil // a consumer's inbox is not a second outbox
	}
	if err := refuseOtherSchema(t, src, "up"); err != nil {
		return plan, err
	}
	return plan, c.omitUnusedOutbox(t, &plan)
}

// onlyRelaysAdopt is drivers.Rollout.OnlyRelaysAdopt. Only a complete file shows what serves an adopted table.
func onlyRelaysAdopt(t *selection.Table) bool {
	adopted := slices.DeleteFunc(slices.Clone(t.Config.Sources), func(s config.Source) bool { return drivers.TableSet(s) != migrate.Rows })
	return !t.Embedded && len(adopted) > 0 && !slices.ContainsFunc(adopted, func(s config.Source) bool { return s.IsTasks() })
}

// omitUnusedOutbox keeps an upgrade from creating outbox_events, which is only the default of --db, in a database that has other tables.
func (c *migrateUpCmd) omitUnusedOutbox(t *selection.Table, plan *drivers.Migration) error {
	upgrade := c.Embedded || t.File == "" && c.Release != ""
	if !upgrade || !c.coversAll() || plan.Sets[0].Set != migrate.Stream {
		return nil
	}
	existing, err := drivers.ExistingSets(t.Ctx, plan.Source)
	if len(existing) > 0 && !slices.Contains(existing, migrate.Stream) {
		plan.Sets[0] = drivers.SetOptions(plan.Source, existing[0])
	}
	return err
}

// UpView is the result of migrate up.
type UpView struct {
	stepsView
	OpsSteps  []stepView            `json:"ops_steps,omitempty"` // applied because the source has retention
	Capture   *capture.Result       `json:"capture,omitempty"`
	TaskSteps []stepView            `json:"task_steps,omitempty"` // applied because it has destinations and workers
	Sets      []setStepsView        `json:"sets,omitempty"`       // each set that the command has covered
	Positions *conversionView       `json:"positions,omitempty"`
	Copies    *copiesView           `json:"copies,omitempty"`
	Deferred  []drivers.DeferredSet `json:"deferred,omitempty"`
}

func (c *migrateUpCmd) view(plan drivers.Migration, done drivers.Migrated) UpView {
	v := UpView{stepsView: viewSteps(nil), Capture: done.Capture, Deferred: done.Deferred}
	for i, o := range plan.Sets {
		switch set := viewSteps(done.StepsOf(o.Set)); {
		case c.severalSets():
			v.Steps = append(v.Steps, set.Steps...)
		case i == 0:
			v.Steps = set.Steps
		case o.Set == migrate.Tasks:
			v.TaskSteps = set.Steps
		default:
			v.OpsSteps = set.Steps
		}
	}
	for _, set := range done.Sets {
		v.Sets = append(v.Sets, setStepsView{set.Set, set.Copies, viewSteps(set.Steps)})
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
	switch {
	case slices.ContainsFunc(v.Deferred, func(d drivers.DeferredSet) bool { return d.Reason != "" }):
		next = "once all relays and workers have this release, repeat this command; if you know that they have, add --force"
	case c.Release != "":
		next = "outrider migrate status" + c.flags(t)
	case c.Embedded:
		next = deployApplication
	case !c.severalSets():
		next = c.served(t, next)
	}
	return t.Result(v, func(w io.Writer) {
		v.writeSets(w, c.severalSets())
		v.Positions.write(w)
		writeCaptureInstall(w, plan.Source, v.Capture)
		v.Copies.write(w)
	}, next), nil
}

// writeSets lists the applied and the deferred migrations. With named, it also lists the sets that were up to date.
func (v UpView) writeSets(w io.Writer, named bool) {
	changed := len(v.Deferred) > 0
	for _, set := range v.Sets {
		label := setLabel(set.Set, set.Copies)
		for _, s := range set.Steps {
			fmt.Fprintf(w, "%s: applied %04d %s\n", label, s.Version, s.Name)
		}
		deferred := slices.ContainsFunc(v.Deferred, func(d drivers.DeferredSet) bool { return d.Set == set.Set && d.Copies == set.Copies })
		if named && len(set.Steps) == 0 && !deferred {
			fmt.Fprintf(w, "%s: up to date\n", label)
		}
		changed = changed || len(set.Steps) > 0
	}
	for _, d := range v.Deferred {
		why := "after upgrading all relays, run migrate up without --create-only"
		if d.Reason != "" {
			why = "deferred " + strings.Join(d.Migrations, ", ") + ", because " + output.Printable(d.Reason)
		}
		fmt.Fprintf(w, "%s: kept at version %d of %d; %s\n", setLabel(d.Set, d.Copies), d.Version, d.Newest, why)
	}
	switch {
	case named, changed, v.Positions.changed(), v.Copies.changed():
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
