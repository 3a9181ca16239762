package drivers

import (
	"context"
	"database/sql"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// mysqlDatabase is MySQL or MariaDB.
type mysqlDatabase struct{ *config.MySQL }

func (c mysqlDatabase) openStore(ctx context.Context, table *rowstore.Table, _ bool, log *slog.Logger) (store.Store, error) {
	cfg := mystore.Config{DSN: c.EffectiveDSN(), DSNSource: c.DSNSource(), MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}
	if table != nil {
		return mystore.OpenTable(ctx, cfg, *table)
	}
	switch layout, err := c.readLayout(ctx); {
	case err != nil:
		return nil, err
	case layout == migrate.StreamLayout:
		return mystore.OpenStream(ctx, cfg)
	}
	return mystore.Open(ctx, cfg)
}

func (c mysqlDatabase) readLayout(ctx context.Context) (migrate.Layout, error) {
	db, err := c.openDB(false)
	if err != nil {
		return "", err
	}
	defer db.Close()
	return migrate.ReadLayout(ctx, db)
}

func (c mysqlDatabase) openDB(bool) (*sql.DB, error) {
	db, err := mystore.OpenRotatingDB(c.EffectiveDSN(), c.DSNSource())
	return db, Explain(err)
}

func (c mysqlDatabase) names() (database, schema string, err error) {
	parsed, err := mystore.ParseDSN(c.EffectiveDSN())
	if err != nil {
		return "", "", err
	}
	return parsed.DBName, "", nil
}

func (mysqlDatabase) locateTable(ctx context.Context, db *sql.DB, schema, _ string) (location string, err error) {
	err = db.QueryRowContext(ctx, `select concat_ws('/', @@hostname, @@port, @@server_id, coalesce(nullif(?, ''), database()))`, schema).Scan(&location)
	return location, err
}
