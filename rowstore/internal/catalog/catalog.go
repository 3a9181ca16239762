// Package catalog reads the canonical name and the schema of a table from the database's catalog.
package catalog

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// SourceName returns the canonical name of a table. It includes the schema if the delivery state
// tables are in another one. Two relays with different names for one table would each send every row.
func SourceName(ctx context.Context, db *sqldb.DB, table string) (string, error) {
	schema, name := sqldb.SplitName(table)
	query, args := `select 'main', name, true from sqlite_master where name = ? collate nocase`, []any{name}
	switch db.Kind() {
	case outrider.MySQL:
		query = `select table_schema, table_name, table_schema = database() from information_schema.tables where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?`
		args = []any{schema, name}
	case outrider.Postgres: // both names are resolved through the search path
		query = `select n.nspname, c.relname, n.nspname = coalesce((select x.nspname from pg_class o join pg_namespace x on x.oid = o.relnamespace where o.oid = to_regclass(?)), n.nspname)
			from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.oid = to_regclass(?)`
		args = []any{db.Prefix + "sources", db.QuoteTable(table)}
	}
	var sameSchema bool
	if err := db.Row(ctx, []any{&schema, &name, &sameSchema}, query, args...); err != nil {
		return "", fmt.Errorf("rowstore: find the schema of table %s: %w", table, db.Explain(err))
	}
	if strings.Contains(name, ".") {
		name = `"` + name + `"`
	}
	if sameSchema {
		return name, nil
	}
	return schema + "." + name, nil
}

// ResolveSchema returns the PostgreSQL schema or MySQL database in which the store's connections
// find a table. It returns "" if the name is already qualified, and on SQLite.
func ResolveSchema(q sqldb.Querier, d sqldb.Dialect, table string) (schema string, err error) {
	switch named, _ := sqldb.SplitName(table); {
	case named != "":
	case d.Kind() == outrider.MySQL:
		err = q.Row([]any{&schema}, `select database()`)
	case d.Kind() == outrider.Postgres:
		err = q.Row([]any{&schema}, `select nspname from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = to_regclass(?)`, d.QuoteTable(table))
	}
	if err != nil {
		return "", fmt.Errorf("find the schema of table %s: %w", table, err)
	}
	return schema, nil
}

// StatePrefix returns the beginning of the delivery state tables' names in a statement that is
// shown to an operator. It includes a PostgreSQL schema other than public.
func StatePrefix(q sqldb.Querier, d sqldb.Dialect, prefix string) (string, error) {
	if d.Kind() != outrider.Postgres {
		return prefix, nil
	}
	schema, err := ResolveSchema(q, d, prefix+"sources")
	if schema == "public" {
		return prefix, nil
	}
	return pgschema.Qualify(schema, prefix), err
}
