package rowstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
)

// Validate returns the first error of a mapping that is wrong for any table of the dialect.
// It needs no database. Open also compares the mapping with the table's columns.
func (t Table) Validate(dialect outrider.Dialect) error {
	d := sqldb.For(dialect)
	if d == nil {
		return fmt.Errorf("unknown dialect %v", dialect)
	}
	spec := t.spec()
	_, err := spec.TimestampConversion(dialect)
	return cmp.Or(mapping.Validate(spec, d), err)
}

// ValidateRetention returns the reason why retention cannot work with the mapping, if it is known
// without a database. erase states whether payloads are to be erased.
func (t Table) ValidateRetention(erase bool) error {
	return t.spec().WithDefaults().ValidateRetention(erase)
}

// MismatchError reports the settings of a mapping that do not suit its table.
type MismatchError = mapping.MismatchError

// Check compares a mapping with its table, as Open does. A mistake in the mapping is reported as a
// *MismatchError or a *SQLError. Any other error means that the table could not be inspected.
func Check(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table) error {
	_, err := mapping.Compile(ctx, sqldb.New(pool, kind, sqldb.Options{}), t.spec())
	return err
}

// Use is the work for which CheckUse checks a mapping.
type Use struct {
	// Relay means that a relay polls the table, and Workers that task workers claim its rows.
	Relay, Workers bool
	// Retention means that finished rows are deleted, or their payloads erased.
	Retention bool
}

// CheckUse returns a *MismatchError if the mapping lacks a key that cannot be derived from the table's
// definition, such as Zone or Order, or if the table is unlogged or has no transactions. Each mistake
// includes its fix. It reads no rows. Join, Tasks and retention make the same check, but Open does not.
func CheckUse(ctx context.Context, pool *sql.DB, kind outrider.Dialect, t Table, use Use) error {
	return mapping.CheckUse(ctx, sqldb.New(pool, kind, sqldb.Options{}), t.spec(),
		mapping.Use{Relay: use.Relay, Workers: use.Workers, Retention: use.Retention})
}

// CheckOrder is the part of CheckUse that concerns Order. columns is the result of Columns.
func (t Table) CheckOrder(kind outrider.Dialect, columns []Column) error {
	d := sqldb.For(kind)
	if d == nil {
		return fmt.Errorf("unknown dialect %v", kind)
	}
	table := mapping.Table{Spec: t.spec().WithDefaults(), Dialect: d, Quoted: d.QuoteTable(t.Name), Columns: map[string]*sqldb.Column{}}
	for _, c := range columns {
		table.Columns[c.Name] = c.definition
	}
	return table.CheckOrder()
}

// ErrRowSecurity reports that PostgreSQL row security policies can hide rows from
// the current role or prevent it from changing them.
var ErrRowSecurity = tablecheck.ErrRowSecurity

// CheckRowSecurity returns an error that wraps ErrRowSecurity unless the current
// role of a PostgreSQL connection can process every row of the table. Policies are
// accepted if they allow the role every row regardless of its content, as
// USING (true) does. A Store makes the same check while it is in use.
func CheckRowSecurity(ctx context.Context, pool *sql.DB, t Table) error {
	return tablecheck.CheckPolicies(ctx, sqldb.New(pool, outrider.Postgres, sqldb.Options{}), t.spec().WithDefaults())
}
