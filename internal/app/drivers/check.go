package drivers

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// Check is the check that config validate, doctor, migrate up, run and a reload share.
// See config.Config.Check. It first applies SplitDestinations to c.
func Check(ctx context.Context, c *config.Config, p config.Purpose) ([]config.Warning, error) {
	warnings, err := check(ctx, c, p, p == config.ToValidate)
	if err == nil && p == config.ToMigrate { // a migration can already copy or hand over the stored events
		err = refuseSources(c.Sources, func(s config.Source) error { return refuseNewDestinations(ctx, c, s) })
	}
	if err == nil && p == config.ToRun {
		err = refuseSources(c.Sources, func(s config.Source) error {
			return cmp.Or(StartRefusal(ctx, s), refuseNewDestinations(ctx, c, s), refuseAddedTypes(ctx, c, s))
		})
		for _, s := range c.WithTaskTables(c.Sources...) {
			if err == nil {
				err = refuseFailureHandlers(ctx, c, s)
			}
		}
	}
	return warnings, err
}

// check is Check. With refusals, it includes the StartRefusal of each table that it inspects.
func check(ctx context.Context, c *config.Config, p config.Purpose, refusals bool) ([]config.Warning, error) {
	SplitDestinations(ctx, c)
	return c.Check(config.Drivers{
		SQL: func(s config.Source) error {
			if err := checkMapping(ctx, c, s); err != nil || !refusals {
				return err
			}
			return StartRefusal(ctx, s)
		},
		DSN:         checkDSN,
		Archive:     checkArchiveSettings,
		Destination: func(d config.Destination) error { return checkSinkSettings(ctx, d) },
		Worker: func(w config.Worker) error {
			_, err := OpenTaskSink(w, nil)
			return err
		},
		HasStreamLayout: func(s config.Source) bool {
			ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
			defer cancel()
			layout, err := ReadLayout(ctx, s)
			return err == nil && layout == migrate.StreamLayout
		},
	}, p)
}

// configFindings returns the errors of the file, and the warnings that concern a source.
func configFindings(ctx context.Context, c *config.Config, source string) (findings []ops.Finding) {
	warnings, err := check(ctx, c, config.ToValidate, false) // sourceChecks.start reports the refusals
	if err != nil {
		findings = append(findings, ConfigFinding(err))
	}
	for _, w := range warnings {
		if strings.TrimSuffix(w.Source, config.CopiesSuffix) == source || w.Source == "" {
			findings = append(findings, ops.Finding{Code: w.Code, Message: w.Finding(), Fix: w.Fix})
		}
	}
	return findings
}

func checkArchiveSettings(src config.Source) error {
	if src.Retention.Archive.Table { // it has no settings
		return nil
	}
	_, err := OpenArchive(src, src.Retention.Archive, nil)
	return err
}

// checkDSN parses a DSN as the driver does. It does not connect.
func checkDSN(s config.Source) error {
	db, _, err := OpenExistingDB(s)
	if err != nil {
		return err
	}
	return db.Close()
}

// sqlCheckTimeout keeps an unreachable database from delaying the other sources for long.
const sqlCheckTimeout = 10 * time.Second

// checkMapping also checks that a trigger can follow the mapping, if the table has further destinations.
func checkMapping(ctx context.Context, c *config.Config, s config.Source) error {
	err := checkSQL(ctx, s)
	if _, copied := c.CopiesOf(s); copied && err == nil {
		_, err = renderRows(ctx, s, capture.Registration{})
	}
	return err
}

// checkSQL compares the mapping of a source with its table, as opening the source does.
func checkSQL(ctx context.Context, s config.Source) error {
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	db, dialect, err := openTableDB(s)
	if err != nil {
		return err
	}
	defer db.Close() // nothing was written
	if err := rowstore.Check(ctx, db, dialect, *s.Table); err != nil || s.Postgres == nil {
		return err
	}
	return rowstore.CheckRowSecurity(ctx, db, *s.Table)
}
