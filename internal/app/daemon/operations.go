package daemon

import (
	"context"
	"database/sql"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

// operationsRecheck is the interval between checks for tables that do not exist yet.
const operationsRecheck = 10 * time.Second

// RunOperations executes the bulk operations on a source's events and tasks until
// ctx ends. It waits until the required tables exist.
func RunOperations(ctx context.Context, c *config.Config, src config.Source, log *slog.Logger) {
	if src.InboxOnly() {
		return
	}
	events := operationService{c, src, []migrate.Set{migrate.Ops, drivers.TableSet(src)}, log}
	tasks := operationService{c, src, []migrate.Set{migrate.Ops, migrate.Tasks}, log.With("table", "outbox_tasks")}
	tasks.source.OfTasks()
	var running sync.WaitGroup
	running.Go(func() { events.run(ctx) })
	if !src.TasksOnly() { // otherwise both have the same table
		running.Go(func() { tasks.run(ctx) })
	}
	running.Wait()
}

// operationService runs the operations of one table.
type operationService struct {
	config   *config.Config
	source   config.Source
	requires []migrate.Set
	log      *slog.Logger
}

func (s operationService) run(ctx context.Context) {
	db, _, err := drivers.OpenExistingDB(s.source)
	if err != nil {
		return // the relay or the console reports an invalid DSN
	}
	defer db.Close()
	reported := ""
	for again := true; again; again = ctxtime.Sleep(ctx, operationsRecheck) {
		if !s.migrated(ctx, db) {
			idle.From(ctx).Postpone(ctx, time.Minute-operationsRecheck)
			continue
		}
		if err := s.serve(ctx); err != nil && ctx.Err() == nil && err.Error() != reported {
			reported = err.Error()
			s.log.Warn("this process cannot run bulk operations; delivery is not affected", "error", err, "hint", outrider.Hint(err))
		}
	}
}

// migrated is also false if the database is unavailable, which the relay reports.
func (s operationService) migrated(ctx context.Context, db *sql.DB) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, set := range s.requires {
		state, err := migrate.Versions(ctx, db, migrate.Options{Dialect: s.source.Dialect(), Set: set})
		if err != nil || state.Version == 0 {
			return false
		}
	}
	return true
}

// serve runs operations until ctx ends, or returns the reason why it cannot start.
func (s operationService) serve(ctx context.Context) error {
	service, err := drivers.OpenService(ctx, s.config, s.source, s.log)
	if err != nil {
		return err
	}
	defer service.Close()
	if _, err := service.ListOperations(ctx, ops.ListOperationsRequest{Limit: 1}); err != nil {
		return drivers.ExplainPrivileges(ctx, s.source, drivers.ToOperate, err)
	}
	runner, err := ops.NewRunner(service.Service, s.source.Operations.Runner())
	if err != nil {
		return err
	}
	runner.Run(ctx)
	return nil
}
