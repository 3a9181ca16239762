package pgstore

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// inspectTimeout limits each query of an operator.
var inspectTimeout = ctxtime.Limit(10 * time.Second)

// querier is the pool or a transaction.
type querier interface {
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
	Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
}

// view runs queries that need no lease, in one transaction or on the pool.
type view struct {
	*database
	q querier
}

func (db *database) view() view { return view{db, db.pool} }

// inspect calls f within inspectTimeout. With Config.Inspect, it applies the settings to one
// transaction, so that they do not affect a pooler's other clients.
func (db *database) inspect(ctx context.Context, f func(context.Context, view) error) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if !db.cfg.Inspect {
		return f(ctx, db.view())
	}
	err := db.inTx(ctx, func(tx pgx.Tx) error { return f(ctx, view{db, tx}) })
	if errors.Is(err, pgx.ErrTxCommitRollback) {
		return nil // f has handled the error, and has written nothing
	}
	return err
}

// inspectConn runs each statement as an operator's query, which works through a pooler.
func (db *database) inspectConn(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
	return db.inspect(ctx, func(ctx context.Context, v view) error { return overrideConn(v.q)(ctx, each, query, args...) })
}
