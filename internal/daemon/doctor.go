package daemon

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/httpsink"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/grants"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// WithDoctor calls use with the Doctor of a source. If the store cannot be opened, the
// Doctor reports why, and runs the checks that do not need it.
func WithDoctor(ctx context.Context, c *config.Config, src config.Source, log *slog.Logger, use func(*ops.Doctor) error) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	cfg := ops.ServiceConfig{Source: src.Name, Table: tableName(src), Tasks: src.IsTasks(), Logger: log}
	db, dialect, err := LookDB(src)
	if err == nil {
		defer db.Close()
		err = db.PingContext(ctx)
	}
	if err != nil {
		configureDiagnosis(&cfg, c, src)
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, ops.FailedCheck("connection", "database-unreachable", explainConnection(src, err)))
		return use(ops.NewDoctor(cfg))
	}
	service, err := OpenService(ctx, c, src, log)
	if err == nil {
		defer service.Close()
		return use(service.Doctor)
	}
	cfg.DB, cfg.Dialect = db, dialect
	configureDiagnosis(&cfg, c, src)
	checks := sourceChecks{config: c, source: src, db: db}
	if schemaCode(err) == "" && checks.streamRights(ctx) == nil { // those have their own findings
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
	return explain(err)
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
	if c == nil {
		return
	}
	checks := sourceChecks{config: c, source: src, db: cfg.DB}
	cfg.Redact, cfg.Doctor.RelayRole = c.Redact, checks.isRelay()
	cfg.Doctor.ReadOnlyRole = func(ctx context.Context) bool { return checks.role(ctx) == grants.Viewer }
	cfg.Doctor.Checks = checks.list(cfg.Store != nil)
	if cfg.Tasks {
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, workerChecks(c.WorkersOf(src.Name))...)
	}
	if checks.hasFile() && cfg.DB != nil {
		describeRetention(cfg, c, src)
	}
	cfg.Doctor.DeletesDelivered = src.Table != nil && src.Table.Delivered == "delete"
	for _, d := range c.Destinations {
		if d.Source != src.Name || cfg.Tasks {
			continue
		}
		dest := doctorDestination(d, cfg.Logger)
		dest.FromNow = d.From == "now" && c.HasFrom(d)
		cfg.Doctor.Destinations = append(cfg.Doctor.Destinations, dest)
	}
	if inspector, ok := cfg.Store.(store.Inspector); ok && len(cfg.Doctor.Destinations) > 0 && !cfg.Store.Capabilities().FanOut {
		cfg.Doctor.Checks = append(cfg.Doctor.Checks, registeredNameCheck(inspector, cfg.Doctor.Destinations))
	}
}

func doctorDestination(d config.Destination, log *slog.Logger) ops.DoctorDestination {
	dest := ops.DoctorDestination{Name: d.Name, MaxBytes: messageLimit(d),
		Open: func() (sink.Sink, error) { return openSink(d, Options{Stdout: io.Discard}, log) },
		Check: func(ctx context.Context) error {
			if err := reachDestination(ctx, d, log); err != nil || d.DeadLetter == nil {
				return err
			}
			return reachDestination(ctx, deadLetters(d), log)
		},
	}
	if rules := Routes(d); len(rules) > 0 {
		dest.To = rules.To
	}
	return dest
}

func reachDestination(ctx context.Context, d config.Destination, log *slog.Logger) error {
	if d.Log != nil { // opening would create the file, which the configuration check covers
		return nil
	}
	s, err := openSink(d, Options{}, log)
	if err != nil {
		return err
	}
	defer s.Close(ctx) //nolint:errcheck // nothing was sent
	if webhook, ok := s.(*httpsink.Sink); ok {
		return explain(webhook.Reach(ctx))
	}
	return checkSink(ctx, s)
}

// messageLimit returns the configured size limit, the broker's default, or 0 if there is none.
func messageLimit(d config.Destination) int64 {
	switch {
	case d.Kafka != nil:
		return cmp.Or(int64(d.Kafka.MaxMessageBytes), 1<<20)
	case d.NATS != nil:
		return 1 << 20
	case d.RabbitMQ != nil:
		return 16 << 20
	}
	return 0
}
