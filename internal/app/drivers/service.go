package drivers

import (
	"context"
	"database/sql"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Service is an ops.Service that owns its connections.
type Service struct{ *ops.Service }

// Close closes the connections.
func (s *Service) Close() {
	_ = s.Config().Store.Close() // every change has already committed or failed
	s.Config().DB.Close()
}

// OpenService connects to the table of a source of c.
func OpenService(ctx context.Context, c *config.Config, src config.Source, log *slog.Logger) (*Service, error) {
	st, err := OpenInspector(ctx, src, log)
	if err != nil {
		return nil, err
	}
	return NewService(c, src, st, log, ServiceOptions{})
}

// ServiceOptions are the optional settings of NewService.
type ServiceOptions struct {
	// OptionalArchive is for commands that replay nothing from an archive. If the archive cannot
	// be opened, NewService logs a warning and continues.
	OptionalArchive bool
	// OpenDB opens the database for the service's own queries. Default: OpenExistingDB.
	OpenDB func(config.Source) (*sql.DB, outrider.Dialect, error)
}

// NewService is OpenService for an open store. It takes ownership of st, even if it fails.
func NewService(c *config.Config, src config.Source, st store.SQLStore, log *slog.Logger, o ServiceOptions) (_ *Service, err error) {
	if o.OpenDB == nil {
		o.OpenDB = OpenExistingDB
	}
	cfg := ops.ServiceConfig{Store: st, Source: src.Name, Table: src.TableName(), Tasks: src.IsTasks(), Logger: log}
	if c != nil && !cfg.Tasks {
		describeDestinations(&cfg, c.DestinationsOf(src.Name))
		cfg.NewValidator = previewValidator(c, src)
	} else if c != nil {
		describeWorkers(&cfg, c.WorkersOf(src.Name))
	}
	if table, ok := st.(interface{ ExpectDestination(store.Destination) }); ok && c != nil && TableSet(src) == migrate.Rows {
		table.ExpectDestination(firstDestination(c, src))
	}
	if cfg.DB, cfg.Dialect, err = o.OpenDB(src); err != nil {
		_ = st.Close() // err is the error to report
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = st.Close() // err is the error to report
			cfg.DB.Close()
		}
	}()
	cfg.Policy = src.Operations.Policy()
	if r := src.Retention; r != nil && r.Archive != nil {
		switch opened, err := OpenArchive(src, r.Archive, cfg.DB); {
		case err == nil:
			cfg.Archive = opened
			cfg.MissingInsertPrivilege = func(ctx context.Context) (string, error) { return missingInsertPrivilege(ctx, src) }
		case !o.OptionalArchive:
			return nil, err
		default:
			log.Warn("cannot open the archive", "source", src.Name, "error", err)
		}
	}
	configureDiagnosis(&cfg, c, src)
	service, err := ops.NewService(cfg)
	if err != nil {
		return nil, err
	}
	return &Service{service}, nil
}

// firstDestination returns what the first relay or worker of c registers for an adopted table.
func firstDestination(c *config.Config, src config.Source) store.Destination {
	if workers := c.WorkersOf(src.Name); src.IsTasks() && len(workers) == 1 {
		return store.Destination{Name: workers[0].Name}
	} else if src.IsTasks() {
		return store.Destination{Name: worker.SharedQueue}
	}
	if all := c.DestinationsOf(src.Name); len(all) > 0 {
		return store.Destination{Name: all[0].Name, FromNow: all[0].From == "now"}
	}
	return store.Destination{}
}

// describeDestinations gives cfg the filters and SLAs of an event table's destinations.
func describeDestinations(cfg *ops.ServiceConfig, destinations []config.Destination) {
	cfg.Matches = map[string]func(*outrider.Record) bool{}
	for _, d := range destinations {
		if d.Match.String() != "" {
			cfg.Matches[d.Name] = d.Match.Match
		}
		if d.SLA != nil {
			cfg.SLAs = append(cfg.SLAs, ops.SLA{Destination: d.Name, MaxAge: d.SLA.MaxAge})
			for _, t := range d.SLA.EventTypes {
				cfg.SLAs = append(cfg.SLAs, ops.SLA{Destination: d.Name, Type: t.Type, MaxAge: t.MaxAge})
			}
		}
	}
}

// describeWorkers gives cfg the names and SLAs of a task table's workers.
//
// The types that no worker lists must not be overlooked, so they get the longest SLA. If a worker has
// no SLA, they share the default with its types instead.
func describeWorkers(cfg *ops.ServiceConfig, workers []config.Worker) {
	limits := map[string]time.Duration{} // by task type; "" is for all others
	allHaveSLAs := true
	for _, w := range workers {
		cfg.Workers = append(cfg.Workers, w.Name)
		if w.SLA == nil {
			allHaveSLAs = false
			continue
		}
		if len(w.Types) == 0 {
			limits[""] = w.SLA.MaxAge
		}
		for _, t := range w.Types {
			limits[t.Name] = w.SLA.MaxAge
		}
		for _, t := range w.SLA.EventTypes {
			limits[t.Type] = t.MaxAge
		}
	}
	if limits[""] == 0 && len(limits) > 0 && allHaveSLAs {
		limits[""] = slices.Max(slices.Collect(maps.Values(limits)))
	}
	for taskType, maxAge := range limits {
		cfg.SLAs = append(cfg.SLAs, ops.SLA{Destination: worker.SharedQueue, Type: taskType, MaxAge: maxAge})
	}
}
