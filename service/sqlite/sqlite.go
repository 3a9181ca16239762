// Package sqlite adds SQLite sources to package service. It links modernc.org/sqlite, which registers the
// database/sql driver "sqlite". A program that links another driver of that name panics at startup.
//
//	service.Config{Drivers: []service.Driver{sqlite.Driver{}}, ...}
package sqlite

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// Driver is the service.Driver for SQLite.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.SQLite = open
}

func open(ctx context.Context, c *config.SQLite, table *rowstore.Table, log *slog.Logger) (store.SQLStore, error) {
	cfg := sqlitestore.Config{Path: string(c.Path), MaxReaders: c.MaxReaders, BusyTimeout: c.BusyTimeout, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}
	if table != nil {
		return sqlitestore.OpenTable(ctx, cfg, *table)
	}
	return sqlitestore.OpenStream(ctx, cfg)
}
