package sqldb

import (
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// AddSchema returns a query that puts schema before the current search path, for the session or
// the transaction. It is for connections that also use an application's table, whose triggers and
// operators need the application's schemas. Such connections must look up optional tables with OwnTable.
func AddSchema(schema string, local bool) string {
	return fmt.Sprintf(`select pg_catalog.set_config('outrider.schema', %[1]s, %[2]t),
		pg_catalog.set_config('search_path', pg_catalog.concat_ws(', ', %[1]s, nullif(pg_catalog.current_setting('search_path'), '')), %[2]t)`,
		pgschema.Literal(pgschema.Quote(schema)), local)
}

// OwnTable returns the PostgreSQL expression for the OID of one of Outrider's tables, or NULL. name
// is a text expression. After AddSchema, it never finds the table of another outbox in the search path.
func OwnTable(name string) string {
	return `to_regclass(concat_ws('.', nullif(current_setting('outrider.schema', true), ''), ` + name + `::text))`
}

// JoinName is the reverse of SplitName. table can be quoted.
func JoinName(schema, table string) string {
	if strings.ContainsAny(schema, ".`") {
		schema = `"` + schema + `"`
	}
	return schema + "." + table
}

// WithDefaultSchema adds schema to a table name that has none. An empty schema changes nothing.
func WithDefaultSchema(name, schema string) string {
	if own, _ := SplitName(name); own != "" || schema == "" {
		return name
	}
	return JoinName(schema, name)
}
