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

// Preview describes what a relay would do with the rows of a table. Each row is counted once.
type Preview struct {
	// Due rows are pending, and Later rows are pending with a time in the future, or younger than MinAge.
	Due, Later int64
	// Claimed rows have the status Status.Publishing.
	Claimed int64
	// These rows are left alone. Excluded covers Except, Where, IgnoreStatus and Status.Discarded.
	Delivered, Failed, Excluded int64
	// Expired rows are not sent, because their ExpiresAt has passed.
	Expired int64
	// Unrecognized rows have a status that the mapping does not name.
	Unrecognized int64
	// First holds the first due rows, in the table's order.
	First []PreviewRow
}

// PreviewRow is a row as a relay reads it.
type PreviewRow struct {
	// Record has no ID if the ID would be derived from a numeric row ID.
	Record outrider.Record
	// Large reports that the payload exceeds 1 MiB and was not read.
	Large bool
	// Err is the reason why the row cannot be read and would be marked FAILED.
	Err error
}

// PreviewTable counts all rows of a table and reads up to limit due rows. It only runs queries, and
// needs no migration. It does not consider failures that a relay has stored in its own tables.
func PreviewTable(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table, limit int) (*Preview, error) {
	p, err := query.PreviewTable(ctx, sqldb.New(pool, kind, sqldb.Options{Prefix: mapping.AdoptedPrefix}), t.spec(), limit)
	if err != nil {
		return nil, err
	}
	preview := &Preview{Due: p.Due, Later: p.Later, Claimed: p.Claimed, Delivered: p.Delivered, Failed: p.Failed, Excluded: p.Excluded,
		Expired: p.Expired, Unrecognized: p.Unrecognized}
	for _, r := range p.First {
		preview.First = append(preview.First, PreviewRow{Record: r.Record, Large: r.Large, Err: r.Unreadable})
	}
	return preview, nil
}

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
