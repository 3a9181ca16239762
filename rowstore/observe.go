package rowstore

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/copysql"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/query"
)

// Observer reads a table for `outrider adopt --verify`. Its methods are not a stable interface.
type Observer struct {
	*query.Observer
	Table Table // with its defaults
}

// Observe checks a mapping against its table and returns an Observer. It needs no migration.
func Observe(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table) (*Observer, error) {
	o, err := query.Observe(ctx, sqldb.New(pool, kind, sqldb.Options{Prefix: mapping.AdoptedPrefix}), t.spec())
	if err != nil {
		return nil, err
	}
	return &Observer{Observer: o, Table: t.withDefaults()}, nil
}

// CopySQL renders a mapping for the trigger that serves further destinations. It is not a stable interface.
func CopySQL(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table, r copysql.Registration) (*copysql.RowSQL, error) {
	return copysql.Build(ctx, sqldb.New(pool, kind, sqldb.Options{}), t.spec(), r)
}
