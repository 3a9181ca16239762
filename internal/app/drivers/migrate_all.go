package drivers

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

// StartupMigration adjusts MigrateAll.
type StartupMigration struct {
	// Payload applies to new tables on PostgreSQL.
	Payload outrider.PayloadKind
	// ApplicationSets are the sets of the first source whose versions the application chooses.
	// They are only created, or upgraded if this program could not run on them.
	ApplicationSets []migrate.Set
	// Elsewhere has, by source, the registered destinations that the configuration is known to omit.
	// A conversion of MySQL's outbox keeps their positions instead of refusing it.
	Elsewhere map[string][]string
	// ForTests is MigrateOptions.ForTests.
	ForTests bool
}

// MigrateAll checks c, and creates or upgrades what its sources need for all features: their
// tables, the ops tables and capture. See migrate.UpAtStartup for how far it upgrades them.
func MigrateAll(ctx context.Context, c *config.Config, o StartupMigration, log *slog.Logger) error {
	if _, err := Check(ctx, c, config.ToMigrate); err != nil {
		return err
	}
	for _, src := range c.Sources {
		if src.Copies != nil {
			continue // it is migrated with its origin
		}
		if err := migrateSource(ctx, c, src, o, log.With("source", src.Name)); err != nil {
			return fmt.Errorf("migrate source %s: %w", src.Name, Explain(err))
		}
		o.ApplicationSets = nil
	}
	return nil
}

func migrateSource(ctx context.Context, c *config.Config, src config.Source, startup StartupMigration, log *slog.Logger) error {
	db, dialect, err := OpenDB(src)
	if err != nil {
		return err
	}
	defer db.Close() // each migration has committed or failed
	plan := Migration{
		MigrateOptions: MigrateOptions{
			AtStartup: true,
			ForTests:  startup.ForTests,
			Warn:      func(warning string) { log.Warn("check the capture", "warning", warning) },
			Postponed: func(err error) {
				log.Warn("starting without a migration that the next release will require", "error", err, "hint", outrider.Hint(err))
			},
		},
		ApplicationSets: startup.ApplicationSets,
		Source:          src, Layout: LayoutOfSource, Destinations: c.DestinationsOf(src.Name), Capture: true,
		BeforeConversion: func() { log.Info("installing the stream layout, which requires the PROCESS privilege") },
	}
	for _, name := range startup.Elsewhere[src.Name] {
		plan.Destinations = append(plan.Destinations, config.Destination{Name: name})
	}
	if copies, ok := c.CopiesOf(src); ok {
		plan.Copies = &copies
	}
	for _, set := range RequiredSets(c, src) {
		o := migrate.Options{Dialect: dialect, Set: set, Schema: src.PostgresSchema()}
		if dialect == outrider.Postgres && (set == migrate.Stream || set == migrate.Tasks) {
			o.Payload = startup.Payload
		}
		plan.Sets = append(plan.Sets, o)
	}
	done, err := plan.Apply(ctx, db)
	for _, o := range plan.Sets {
		if steps := done.Steps[o.Set]; len(steps) > 0 {
			log.Info("migrations applied", "set", string(o.Set), "version", steps[len(steps)-1].Version)
		}
	}
	if err != nil {
		return err
	}
	if conversion := done.Conversion; conversion != nil && conversion.Converted {
		log.Info("the outbox has the stream layout", "destination", conversion.Destination, "unsettled", conversion.Unsettled)
	}
	if copies := done.Copies; copies != nil && copies.Changed {
		log.Info("installed the trigger for further destinations", "trigger", copies.Trigger, "schema", copies.Schema, "copied", copies.Copied)
	}
	return nil
}

// ExistingSets returns the sets that a source's database has, except for capture and positions.
func ExistingSets(ctx context.Context, src config.Source) ([]migrate.Set, error) {
	db, dialect, err := OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	var existing []migrate.Set
	for _, set := range []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops} {
		state, err := migrate.Versions(ctx, db, migrate.Options{Dialect: dialect, Set: set, Schema: src.PostgresSchema()})
		if err != nil {
			return nil, err
		}
		if state.Version > 0 {
			existing = append(existing, set)
		}
	}
	return existing, nil
}

// RequiredSets returns the sets that MigrateAll applies to a source.
func RequiredSets(c *config.Config, src config.Source) []migrate.Set {
	sets := []migrate.Set{TableSet(src), migrate.Ops}
	r := src.Retention
	if !src.TasksOnly() && (len(c.WorkersOf(src.Name)) > 0 || r != nil && r.Tasks != nil) {
		sets = append(sets, migrate.Tasks)
	}
	if r != nil && r.Inbox > 0 && !src.InboxOnly() {
		sets = append(sets, migrate.Inbox)
	}
	if src.Captured != nil {
		sets = append(sets, migrate.Capture)
	}
	return sets
}
