package pgstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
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
	conn, err := parseDSN(cfg.DSN)
	if err != nil {
		return nil, err
	}
	login := pglogin.New(cfg.DSN, cfg.DSNSource)
	path := searchPath{schema: cfg.Schema, adopted: t.Set() == string(migrate.Rows)}
	tableSchema, err := checkTableSchema(ctx, login, *conn, path, t)
	if err != nil {
		return nil, Explain(fmt.Errorf("pgstore: %w", err))
	}
	var inspectSetup string
	var mode pglogin.Mode
	if cfg.Inspect {
		inspectSetup = localSettings(rowSettings, path)
		// Statements are unnamed, and described inside their transaction.
		conn.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec
	} else {
		if mode, err = detectMode(ctx, cfg, login); err != nil {
			return nil, err
		}
		applySettings(conn, rowSettings, path, mode)
	}
	pool, aside := openPool(login, conn, cfg.MaxConns), openPool(login, conn, 0)
	s, err := rowstore.Open(ctx, rowstore.Config{Dialect: outrider.Postgres, Pool: pool, Aside: aside, Errors: serverErrors{}, Table: t, TableSchema: tableSchema,
		InspectSetup: inspectSetup, Pooled: mode == pglogin.ModeTransaction, Pipeline: pipeline, BusyPoll: cfg.BusyPoll, IdlePoll: cfg.IdlePoll, Logger: cfg.Logger})
	if err != nil {
		return nil, errors.Join(Explain(fmt.Errorf("pgstore: %w", err)), pool.Close(), aside.Close())
	}
	return s, nil
}

// checkTableSchema checks the tables that hold the delivery state of t, and returns the value of
// rowstore.Config.TableSchema. It uses no session state, so it is safe behind a transaction pooler.
func checkTableSchema(ctx context.Context, login *pglogin.Login, conn pgx.ConnConfig, path searchPath, t rowstore.Table) (string, error) {
	conn.DefaultQueryExecMode = pgx.QueryExecModeExec
	db := login.OpenDB(conn)
	defer db.Close()
	if err := migrate.Check(ctx, db, migrate.Options{Dialect: outrider.Postgres, Schema: path.schema, Set: migrate.Set(t.Set())}); err != nil {
		return "", err
	}
	return path.applicationSchema(ctx, db, t)
}

// openPool makes a pool of connections; conns is its bound, 0 for none.
func openPool(login *pglogin.Login, c *pgx.ConnConfig, conns int) *sql.DB {
	pool := login.OpenDB(*c)
	pool.SetMaxOpenConns(conns)
	pool.SetMaxIdleConns(max(2, conns))
	return pool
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
