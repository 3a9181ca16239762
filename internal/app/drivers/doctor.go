package drivers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// WithDoctor calls use with the Doctor of a source. If the store cannot be opened, the
// Doctor reports why, and runs the checks that do not need it.
func WithDoctor(ctx context.Context, c *config.Config, src config.Source, log *slog.Logger, use func(*ops.Doctor) error) error {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.TotalLimit(30*time.Second))
	defer cancel()
	cfg := ops.ServiceConfig{Source: src.Name, Table: tableName(src), Tasks: src.IsTasks(), Logger: log}
	report := func(name, code string, err error) error { // a dbcheck.Obstacle keeps its own code
		configureDiagnosis(&cfg, c, src)
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, ops.FailedCheck(name, code, err))
		return use(ops.NewDoctor(cfg))
	}
	if src.Copies != nil { // on MySQL, connecting fails without their database
		err := guard(ctx, src.Copies.Origin, func(ctx context.Context) error { return requireCopySchema(ctx, src.Copies) })
		if errors.Is(err, ErrCopiesMissing) || errors.As(err, new(*dbcheck.Obstacle)) {
			return report("schema", "schema-missing", err)
		}
	}
	db, dialect, err := OpenExistingDB(src)
	if err == nil {
		defer db.Close()
		err = guard(ctx, src, db.PingContext)
	}
	if err != nil {
		return report("connection", "database-unreachable", explainConnection(src, err))
	}
	service, err := OpenService(ctx, c, src, log)
	if errors.As(err, new(*dbcheck.Obstacle)) {
		return report("schema", "store-unavailable", err)
	}
	if err == nil {
		defer service.Close()
		return use(service.Doctor)
	}
	cfg.DB, cfg.Dialect = db, dialect
	configureDiagnosis(&cfg, c, src)
	checks := sourceChecks{config: c, source: src, db: db}
	if !src.InboxOnly() && schemaCode(err) == "" && checks.streamPrivileges(ctx) == nil { // those have their own findings
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, ops.FailedCheck("store", "store-unavailable", err))
	}
	return use(ops.NewDoctor(cfg))
}

func explainConnection(src config.Source, err error) error {
	if src.SQLite != nil {
		if _, err := os.Stat(string(src.SQLite.Path)); err != nil {
			return outrider.WithHint(err, "check the path, or create the database: outrider migrate up")
		}
	}
	return explainLogin(src, err)
}

// schemaCode returns the finding for an error of migrate.Check, or "" for another error.
func schemaCode(err error) string {
	switch {
	case errors.Is(err, migrate.ErrMissing):
		return "schema-missing"
	case errors.Is(err, migrate.ErrOlder), errors.Is(err, migrate.ErrNewer):
		return "schema-incompatible"
	case errors.Is(err, migrate.ErrDrift):
		return "schema-drift"
	}
	return ""
}

// configureDiagnosis gives cfg what only the configuration knows. It performs no I/O.
// cfg.DB and cfg.Store are nil if they are unavailable.
func configureDiagnosis(cfg *ops.ServiceConfig, c *config.Config, src config.Source) {
	cfg.Doctor.DeletesDelivered = src.Table != nil && src.Table.Delivered == "delete"
	if c == nil {
		if src.Retention != nil { // for ops.Service.RecordMatches
			cfg.Retention = &ops.Policy{Published: src.Retention.Published}
		}
		return
	}
	checks := sourceChecks{config: c, source: src, db: cfg.DB}
	cfg.Redact, cfg.Doctor.RelayRole = c.Redact, checks.isRelay()
	cfg.Settings = c.DeliverySettings(src)
	cfg.Doctor.MaskErrors = c.Admin != nil && len(c.Admin.Mask.Fields)+len(c.Admin.Mask.Headers) > 0 // like the log, because status is often logged
	for _, s := range c.Sources {
		if s.Postgres != nil {
			cfg.Doctor.Schemas = append(cfg.Doctor.Schemas, s.Postgres.Schema)
		}
	}
	cfg.Doctor.ReadOnlyRole = checks.exemptFromRelayPrivileges
	cfg.Doctor.Checks = checks.list(cfg.Store != nil)
	if src.Captured != nil {
		cfg.Doctor.CheckCapture = checks.captureSpec
	}
	if checks.hasFile() && cfg.DB != nil {
		describeRetention(cfg, c, src)
	}
	cfg.Doctor.ApplicationPublishes = src.Table != nil && src.Table.MinAge > 0
	if cfg.Tasks {
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, workerChecks(c.WorkersOf(src.Name), cfg.Store)...)
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, checks.scheduleChecks(cfg.Store)...)
		return
	}
	for _, d := range c.DestinationsOf(src.Name) {
		cfg.Doctor.Destinations = append(cfg.Doctor.Destinations, doctorDestination(c, d, cfg.Logger))
		if diagnose := sinkDriverOf(d, nil, cfg.Logger).Diagnose; diagnose != nil {
			cfg.Doctor.Checks = append(cfg.Doctor.Checks, ops.Check{Name: "settings of destination " + d.Name, Run: diagnose})
		}
	}
	if cfg.Store != nil && len(cfg.Doctor.Destinations) > 0 && !cfg.Store.Capabilities().FanOut {
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, registeredNameCheck(cfg.Store, cfg.Doctor.Destinations))
	}
}

func doctorDestination(c *config.Config, d config.Destination, log *slog.Logger) ops.DoctorDestination {
	dest := ops.DoctorDestination{Name: d.Name, MaxBytes: sinkDriverOf(d, nil, log).MaxBytes,
		Open: func() (sink.Sink, error) { return OpenSink(d, io.Discard, log) },
		Check: func(ctx context.Context) error {
			if err := reachDestination(ctx, d, log); err != nil || d.DeadLetter == nil {
				return err
			}
			return reachDestination(ctx, d.DeadLetters(), log)
		},
	}
	if rules := d.Rules(); len(rules) > 0 {
		dest.To = rules.To
	}
	return dest
}

// registeredNameCheck compares the destination of a store that serves only one with the
// configuration. A relay does not start if they differ, for example after a rename.
func registeredNameCheck(inspector store.Inspector, configured []ops.DoctorDestination) ops.Check {
	return ops.Check{Name: "destination name", Run: func(ctx context.Context) (findings []ops.Finding, _ error) {
		status, err := inspector.Status(ctx)
		for _, registered := range status.Destinations {
			isConfigured := slices.ContainsFunc(configured, func(d ops.DoctorDestination) bool { return d.Name == registered.Name })
			if len(registered.Leases) > 0 && !isConfigured {
				findings = append(findings, ops.Finding{Code: "config-invalid", Destination: configured[0].Name,
					Message: fmt.Sprintf("the table serves only the destination %q, so a relay with this configuration does not start", registered.Name),
					Fix:     "use that name in the configuration; to rename the destination instead, run the statement that outrider run prints"})
			}
		}
		return findings, err
	}}
}
