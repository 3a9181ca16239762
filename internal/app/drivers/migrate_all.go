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
		},
		Source: src, Layout: LayoutOfSource, Destinations: c.DestinationsOf(src.Name), Capture: true,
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
	for _, set := range done.Sets {
		if len(set.Steps) > 0 && !set.Copies {
			log.Info("migrations applied", "set", string(set.Set), "version", set.Steps[len(set.Steps)-1].Version)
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
