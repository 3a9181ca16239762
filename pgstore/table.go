package pgstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// OpenTable opens an outbox in a table that somebody else has made, beside which there
// are the tables of the set migrate.Rows. Of cfg it uses DSN, DSNSource, Schema, TransactionMode, Inspect,
// MaxConns, BusyPoll, IdlePoll and Logger.
func OpenTable(ctx context.Context, cfg Config, t rowstore.Table) (*rowstore.Store, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	shared, mode, err := openPool(ctx, cfg)
	if err != nil {
		return nil, err
	}
	path := searchPath{schema: cfg.Schema, adopted: t.Set() == string(migrate.Rows)}
	usage := pglogin.Usage{Settings: sessionSettings(rowSettings, path)}
	if cfg.Inspect {
		usage.ExecMode = pgx.QueryExecModeCacheDescribe // the server plans each search for its arguments
	}
	pool := shared.Client(connpool.ClassOf(ctx, connpool.Delivery), usage.Session()).OpenDB()
	var s *rowstore.Store
	tableSchema, err := checkTableSchema(ctx, shared, path, t)
	if err == nil {
		s, err = rowstore.Open(ctx, rowstore.Config{Dialect: outrider.Postgres, Pool: pool, Aside: pool, Errors: serverErrors{}, Table: t, TableSchema: tableSchema,
			Inspect: cfg.Inspect, Pooled: mode == pglogin.ModeTransaction, Pipeline: pipeline, BusyPoll: cfg.BusyPoll, IdlePoll: cfg.IdlePoll, Logger: cfg.Logger})
	}
	if err != nil {
		return nil, errors.Join(Explain(fmt.Errorf("pgstore: %w", err)), pool.Close())
	}
	return s, nil
}

// checkTableSchema checks the tables that hold the delivery state of t, and returns the value of
// rowstore.Config.TableSchema.
func checkTableSchema(ctx context.Context, shared *connpool.Pool, path searchPath, t rowstore.Table) (string, error) {
	db := shared.Client(connpool.Delivery, pglogin.PlainUsage("").Session()).OpenDB()
	defer db.Close()
	if err := migrate.Check(ctx, db, migrate.Options{Dialect: outrider.Postgres, Schema: path.schema, Set: migrate.Set(t.Set())}); err != nil {
		return "", err
	}
	return path.applicationSchema(ctx, db, t)
}

// serverErrors implements rowstore.Errors.
type serverErrors struct{}

func (serverErrors) Answered(err error) bool { return pglogin.Refused(err) }

// InTheWay is so of deadlocks, lock time-outs and what could not be put in a row.
func (serverErrors) InTheWay(err error) bool {
	return isCode(err, "40P01") || isCode(err, "40001") || isCode(err, "55P03")
}

// NeedsReconnect implements rowstore.ConnectionErrors.
func (serverErrors) NeedsReconnect(err error) bool { return ofSession(err) }

func (serverErrors) Explain(err error) error { return Explain(err) }
