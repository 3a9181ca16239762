package connector

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
)

// column is an entry of the catalog. Type is empty if the SQL type is not supported.
type column struct {
	config.DebeziumColumn
	sqlType, defaultSQL string
}

var columnTypes = map[string]string{
	"text": "string", "varchar": "string", "bpchar": "string", "citext": "string", "json": "json", "jsonb": "json",
	"uuid": "uuid", "enum": "enum", "bytea": "bytes", "bool": "boolean", "int2": "int16", "int4": "int32", "int8": "int64",
	"float8": "double", "date": "date", "timestamp": "timestamp", "timestamptz": "timestamptz",
}

// Like Debezium, the query ignores the case of the table's name. The log omits generated columns.
const columnsQuery = `
with outbox as (
	select c.oid, nspname || '.' || relname as name
	from pg_class c join pg_namespace n on n.oid = relnamespace
	where lower(nspname || '.' || relname) = lower($1) and relkind in ('r', 'p')
	order by nspname || '.' || relname = $1 desc limit 1
)
select name, attname, case when attgenerated <> '' then 'generated' when typtype = 'e' then 'enum' else typname end, not attnotnull,
	case when typname like 'timestamp%' and atttypmod >= 0 then atttypmod else 6 end,
	coalesce(pg_get_expr(adbin, adrelid), ''),
	array_to_string(array(select enumlabel from pg_enum where enumtypid = t.oid order by enumsortorder), ',')
from outbox join pg_attribute on attrelid = outbox.oid and attnum > 0
join pg_type t on t.oid = atttypid
left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum)`

func (c *conversion) readColumns(ctx context.Context) error {
	if c.options.DB == nil || c.Source.Table == "" {
		c.warn("column types were assumed (a nullable payload, and otherwise text NOT NULL); " +
			"a wrong type changes the records and can move keys to other partitions; use --db DSN to read the types")
		return nil
	}
	prefix := strings.TrimSuffix(c.Format.SchemaPrefix, c.Source.Table)
	rows, err := c.options.DB.QueryContext(ctx, columnsQuery, c.Source.Table)
	if err != nil {
		return err
	}
	defer rows.Close()
	c.columns = map[string]column{}
	for rows.Next() {
		var name string
		var col column
		if err := rows.Scan(&c.Source.Table, &name, &col.sqlType, &col.Optional, &col.Precision, &col.defaultSQL, &col.Labels); err != nil {
			return err
		}
		col.Type = columnTypes[col.sqlType]
		c.columns[name] = col
	}
	c.Format.SchemaPrefix = prefix + c.Source.Table
	if len(c.columns) == 0 {
		return cmp.Or(rows.Err(), fmt.Errorf("table.include.list: table %q does not exist in this database", c.Source.Table))
	}
	return rows.Err()
}

// column describes the column that an option names. Without a database, it assumes
// the first of the allowed types, or a string if any type is allowed.
func (c *conversion) column(option, name string, types ...string) config.DebeziumColumn {
	col, exists := c.columns[name]
	switch {
	case c.columns == nil:
		return config.DebeziumColumn{Type: cmp.Or(cmp.Or(types...), "string"), Precision: 6}
	case !exists:
		c.refuse(option, "table %q has no column %q", c.Source.Table, name)
	case col.Type == "" || len(types) > 0 && !slices.Contains(types, col.Type):
		c.refuse(option, "column %q (%s) has a type that is not supported here", name, col.sqlType)
	case !col.resolveDefault():
		c.warn("the default of column %q is an expression, and was omitted; compare the schema in a record from Debezium", name)
	}
	return col.DebeziumColumn
}

var (
	constantDefault = regexp.MustCompile(`^(?:'((?:[^']|'')*)'::[\w ."()]+|([\d.]+|true|false))$`)
	functionDefault = regexp.MustCompile(`^(?:\(?[\w.]+\(.*\)\)?(?:::[\w ]+)?|CURRENT_TIMESTAMP|CURRENT_DATE|LOCALTIMESTAMP)$`)
)

// placeholders are the defaults that Debezium reports in place of a function call.
var placeholders = map[string]config.Literal{
	"string": "", "json": "{}", "uuid": "00000000-0000-0000-0000-000000000000", "boolean": "false",
	"int16": "0", "int32": "0", "int64": "0", "double": "0",
	"date": "1970-01-01", "timestamp": "1970-01-01 00:00:00", "timestamptz": "1970-01-01 00:00:00+00",
}

// resolveDefault sets Default, and reports whether it understood the expression.
func (c *column) resolveDefault() bool {
	if c.defaultSQL == "" || strings.HasPrefix(c.defaultSQL, "NULL::") || c.Type == "bytes" {
		return true
	}
	if parts := constantDefault.FindStringSubmatch(c.defaultSQL); parts != nil {
		c.Default = new(config.Literal(strings.ReplaceAll(parts[1], "''", "'") + parts[2]))
	} else if placeholder, ok := placeholders[c.Type]; ok && functionDefault.MatchString(c.defaultSQL) {
		c.Default = &placeholder
	}
	return c.Default != nil
}
