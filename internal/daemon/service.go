package daemon

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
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
	return NewService(c, src, st, log)
}

// NewService is OpenService for an open store. It takes ownership of st, even if it fails.
func NewService(c *config.Config, src config.Source, st store.Store, log *slog.Logger) (_ *Service, err error) {
	cfg := ops.ServiceConfig{Store: st, Source: src.Name, Tasks: src.IsTasks(), Logger: log}
	if c != nil && !cfg.Tasks {
		cfg.Matches = destinationMatches(c, src.Name)
		cfg.SLAs = destinationSLAs(c, src.Name)
		cfg.NewValidator = previewValidator(c, src)
	} else if c != nil {
		describeWorkers(&cfg, c.WorkersOf(src.Name))
	}
	if src.Table != nil {
		cfg.Table = src.Table.Name
	}
	defer func() {
		if err == nil {
			return
		}
		_ = cfg.Store.Close() // err is the error to report
		if cfg.DB != nil {
			cfg.DB.Close()
		}
	}()
	if cfg.DB, cfg.Dialect, err = LookDB(src); err != nil {
		return nil, err
	}
	cfg.DB.SetMaxIdleConns(1)
	cfg.Policy = src.Operations.Policy()
	if r := src.Retention; r != nil && r.Archive != nil {
		if cfg.Archive, err = OpenArchive(src, r.Archive, cfg.DB); err != nil {
			return nil, err
		}
	}

	configureDiagnosis(&cfg, c, src)

	service, err := ops.NewService(cfg)
	if err != nil {
		return nil, err
	}
	return &Service{service}, nil
}

func destinationMatches(c *config.Config, source string) map[string]func(*outrider.Record) bool {
	matches := map[string]func(*outrider.Record) bool{}
	for _, d := range c.Destinations {
		if d.Source == source && d.Match.String() != "" {
			matches[d.Name] = d.Match.Match
		}
	}
	return matches
}
