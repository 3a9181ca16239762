package drivers

import (
	"context"
	"database/sql"
	"log/slog"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/mylogin"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/store"
)

// mysqlDatabase is MySQL or MariaDB.
type mysqlDatabase struct {
	*config.MySQL
	pool    *connpool.Pool // may be nil
	drivers *driverkit.Set
}

func mysqlOf(s config.Source) mysqlDatabase {
	return mysqlDatabase{s.MySQL, s.Pool, driverkit.Of(s.Drivers)}
}

func (c mysqlDatabase) openStore(ctx context.Context, table *rowstore.Table, _ bool, log *slog.Logger) (store.SQLStore, error) {
	dsn, source, err := c.login()
	if err != nil {
		return nil, err
	}
	cfg := mystore.Config{DSN: dsn, DSNSource: source, MaxConns: c.MaxConns, BusyPoll: c.BusyPoll, IdlePoll: c.IdlePoll, Logger: log}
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
	db, err := c.openDB(forOperations)
	if err != nil {
		return "", err
	}
	defer db.Close()
	return migrate.ReadLayout(ctx, db)
}

func (c mysqlDatabase) openDB(p purpose) (*sql.DB, error) {
	if p == forOperations && c.pool != nil {
		db, err := mylogin.OpenClient(c.pool, connpool.Background, c.EffectiveDSN(), false)
		return db, Explain(err)
	}
	dsn, source, err := c.login()
	if err != nil {
		return nil, err
	}
	db, err := mylogin.OpenDB(dsn, source, p == forOperations)
	return db, Explain(err)
}

func (c mysqlDatabase) newPool(resident int) (*connpool.Pool, error) {
	dsn, source, err := c.login()
	if err != nil {
		return nil, err
	}
	return mylogin.NewPool(dsn, source, connpool.Size{Limit: c.MaxConns, Resident: resident})
}

// login returns the DSN of a pool, and the source of the DSN of each new connection.
func (c mysqlDatabase) login() (dsn string, source secret.Source, err error) {
	dsn, source = c.EffectiveDSN(), c.DSNSource()
	if c.AWS == nil {
		return dsn, source, nil
	}
	source, err = newRDSLogin(c.drivers.AWS, c.AWS, dsn, source, parseMySQLForRDS)
	dsn, _, _ = strings.Cut(dsn, "#")
	return withParameter(dsn, "allowCleartextPasswords", "true"), source, err // the source requires TLS
}

func (c mysqlDatabase) address() string {
	parsed, err := mystore.ParseDSN(c.EffectiveDSN())
	if err != nil {
		return ""
	}
	return parsed.Addr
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
