// Package service runs Outrider inside a Go program: migrations, relays, task workers, retention,
// charts, pauses, bulk operations and the console. It runs the same code as outrider run.
//
//	svc, err := service.New(ctx, service.Config{
//		Database:     "postgres://app@localhost/shop",
//		Destinations: []service.Destination{{Name: "orders", URL: "kafka://localhost:9092/orders"}},
//		Tasks:        task.Types(SendReceipt.Handle(sendReceipt)),
//		AdminToken:   os.Getenv("ADMIN_TOKEN"),
//	})
//	if err != nil {
//		return err
//	}
//	mux.Handle("/outbox/", http.StripPrefix("/outbox", svc.Handler()))
//	return svc.Run(ctx)
//
// The package links PostgreSQL, MySQL, Kafka and HTTP. A program names any other [Driver] in
// Config.Drivers. Importing the package registers the SQL drivers pgx, pgx/v5 and mysql, and nothing on
// http.DefaultServeMux.
package service

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/buildinfo"
)

// Service is Outrider inside a Go program. Its methods are safe for concurrent use. Any number of
// processes can run the same service; they share the work.
type Service struct {
	config *config.Config
	daemon *daemon.Supervisor
	outbox *outrider.Outbox
	used   atomic.Bool // Run or Close was called
}

// New checks c, applies the migrations, and opens the databases and destinations. ctx limits only
// this call. Call Run or Close afterwards, to release the connections.
//
// An unreachable database is an error, unless SkipMigrations is set and another source is
// reachable. An unreachable destination is logged and retried. outrider.Hint returns the suggested
// fix of an error. Errors and log records do not contain the configuration's secrets.
func New(ctx context.Context, c Config) (*Service, error) {
	cfg, err := c.parse() //nolint:contextcheck // it only looks up port names, which does not block
	if err != nil {
		return nil, err
	}
	if err := c.link(ctx, cfg); err != nil {
		return nil, err
	}
	s := &Service{config: cfg}
	if s.outbox, err = c.newOutbox(cfg.Sources[0]); err != nil {
		return nil, s.redact(err)
	}
	log := newLogger(c.Logger, cfg)
	if !c.SkipMigrations {
		if err := drivers.MigrateAll(ctx, cfg, drivers.StartupMigration{Payload: c.Outbox.Payload}, log); err != nil {
			return nil, s.redact(c.adviseStart(err))
		}
	}
	s.daemon, err = daemon.NewSupervisor(ctx, daemon.Options{Config: cfg, Logger: log, Stdout: os.Stdout, Version: buildinfo.Version()}, nil)
	if err != nil {
		return nil, s.redact(c.adviseStart(err))
	}
	return s, nil
}

// Outbox returns the Outbox for the native tables of the first source. Its statements name the
// source's PostgreSQL schema, if one is set, or its MySQL database.
func (s *Service) Outbox() *outrider.Outbox { return s.outbox }

// Run delivers events and runs tasks until ctx ends. It then gives those in flight up to
// relay.soft_timeout (default: 20 s) to finish, closes all connections, and returns nil. It returns
// an error earlier if no source can start. It can be called once.
func (s *Service) Run(ctx context.Context) error {
	if s.used.Swap(true) {
		return errors.New("service: Run was called after Run or Close; create another Service")
	}
	return s.redact(s.daemon.Run(ctx))
}

// Close releases the connections of a service that is not run. Once Run has been called, Close
// does nothing, so it can be deferred.
func (s *Service) Close() error {
	if s.used.Swap(true) {
		return nil
	}
	return s.redact(s.daemon.Current().Close(context.Background()))
}

// Handler returns the console and the admin API. Mount it with http.StripPrefix, or set
// Config.Prefix. Bulk operations progress while Run is running.
//
// Unless authentication is configured, it responds to every request with 403.
func (s *Service) Handler() http.Handler {
	if s.config.Admin.Access().Enabled() {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.daemon.Current().Console().ServeHTTP(w, r) })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the console requires authentication; set AdminToken or Access in service.Config", http.StatusForbidden)
	})
}

// HealthHandler serves /healthz, /readyz and /metrics. It has no authentication, and shows no
// payloads, keys or secrets. It returns an error unless Config.Drivers has the driver of package
// service/metrics.
func (s *Service) HealthHandler() (http.Handler, error) {
	if driverkit.Of(s.config.Drivers).Metrics == nil {
		return nil, fmt.Errorf("service: %w; for health checks without metrics, use ProbeHandler", driverkit.Missing{"metrics": "HealthHandler"})
	}
	return http.HandlerFunc(s.serveHealth), nil
}

// ProbeHandler serves only /healthz and /readyz, as HealthHandler does. It needs no driver.
func (s *Service) ProbeHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", s.serveHealth)
	mux.HandleFunc("/readyz", s.serveHealth)
	return mux
}

func (s *Service) serveHealth(w http.ResponseWriter, r *http.Request) {
	s.daemon.Current().Health().ServeHTTP(w, r)
}
