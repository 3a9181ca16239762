package connector

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// column is an entry of the catalog. Type is empty if the SQL type is not supported.
type column struct {
	config.DebeziumColumn
	sqlType, defaultSQL string
}

var postgresTypes = map[string]string{
	"text": "string", "varchar": "string", "bpchar": "string", "citext": "string", "json": "json", "jsonb": "json",
	"uuid": "uuid", "enum": "enum", "bytea": "bytes", "bool": "boolean", "int2": "int16", "int4": "int32", "int8": "int64",
	"float8": "double", "date": "date", "timestamp": "timestamp", "timestamptz": "timestamptz",
}

// Capture reads a VARBINARY column as text, unless it has 16 bytes or is the payload.
var mysqlTypes = map[string]string{
	"char": "string", "varchar": "string", "tinytext": "string", "text": "string", "mediumtext": "string", "longtext": "string",
	"json": "json", "uuid": "uuid", "enum": "enum", "double": "double", "date": "date", "datetime": "timestamp", "timestamp": "timestamptz",
	"binary": "bytes", "varbinary(16)": "bytes", "tinyblob": "bytes", "blob": "bytes", "mediumblob": "bytes", "longblob": "bytes",
	"tinyint": "int16", "tinyint(1)": "int16", "tinyint unsigned": "int16", "smallint": "int16", "smallint unsigned": "int32",
	"mediumint": "int32", "mediumint unsigned": "int32", "int": "int32", "int unsigned": "int64", "bigint": "int64", "bigint unsigned": "int64",
}

// Like Debezium, the query ignores the case of the table's name. The log omits generated columns.
const postgresColumns = `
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

// The query gives a constant default in PostgreSQL's form. MariaDB quotes a string, and MySQL does not.
// Debezium omits a default that is an expression, except for the current time.
const mysqlColumns = `
select concat(table_schema, '.', table_name), column_name,
	case when column_type in ('varbinary(16)', 'tinyint(1)') then column_type
		when column_type like '%int%unsigned%' then concat(data_type, ' unsigned') else data_type end,
	is_nullable = 'YES', coalesce(datetime_precision, 6),
	case when column_default is null then ''
		when data_type in ('datetime', 'timestamp') and lower(column_default) like 'current_timestamp%' then 'CURRENT_TIMESTAMP'
		when version() like '%MariaDB%' then case when column_default like '''%' then concat(column_default, '::text')
			when column_default regexp '^-?[0-9.]+$' then concat('''', column_default, '''::text') else '' end
		when extra like '%DEFAULT_GENERATED%' then ''
		else concat('''', replace(column_default, '''', ''''''), '''::text') end,
	if(data_type = 'enum', replace(substring(column_type, 7, char_length(column_type) - 8), ''',''', ','), '')
from information_schema.columns
where lower(table_schema) = lower(coalesce(nullif(?, ''), database())) and lower(table_name) = lower(?)`

func (t *table) readColumns(ctx context.Context) error {
	query, args, types := postgresColumns, []any{t.name}, postgresTypes
	if t.dialect == outrider.MySQL {
		dot := strings.IndexByte(t.name, '.')
		query, args, types = mysqlColumns, []any{t.name[:max(dot, 0)], t.name[dot+1:]}, mysqlTypes
	}
	rows, err := t.db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	t.columns = map[string]column{}
	for rows.Next() {
		var name string
		var col column
		if err := rows.Scan(&t.name, &name, &col.sqlType, &col.Optional, &col.Precision, &col.defaultSQL, &col.Labels); err != nil {
			return err
		}
		col.Type = types[col.sqlType]
		t.columns[name] = col
	}
	if len(t.columns) == 0 {
		return cmp.Or(rows.Err(), fmt.Errorf("table.include.list: table %q does not exist in this database", t.name))
	}
	return rows.Err()
}

// tablesWith lists the tables that have a column. It omits partitions and Outrider's own tables.
func (t *table) tablesWith(ctx context.Context, column string) (names []string, _ error) {
	query := `select nspname || '.' || relname from pg_class c join pg_namespace n on n.oid = relnamespace join pg_attribute on attrelid = c.oid
		where attname = $1 and relkind in ('r', 'p') and not relispartition
			and not (relname like 'outbox%' and exists (select from pg_attribute where attrelid = c.oid and attname = 'event_key')) order by 1`
	if t.dialect == outrider.MySQL {
		query = `select concat(table_schema, '.', table_name) from information_schema.columns where table_schema = database()
			group by table_schema, table_name having sum(column_name = ?) > 0 and not (table_name like 'outbox%' and sum(column_name = 'event_key') > 0) order by 1`
	}
	rows, err := t.db.QueryContext(ctx, query, column)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, rows.Err()
}

var (
	constantDefault = regexp.MustCompile(`^(?:'((?:[^']|'')*)'::[\w ."()]+|([\d.]+|true|false))$`)
	functionDefault = regexp.MustCompile(`^(?:\(?[\w.]+\(.*\)\)?(?:::[\w ]+)?|CURRENT_TIMESTAMP|CURRENT_DATE|LOCALTIMESTAMP)$`)
)

// functionResults are the defaults that Debezium reports in place of a function call.
var functionResults = map[string]config.Literal{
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
	} else if result, ok := functionResults[c.Type]; ok && functionDefault.MatchString(c.defaultSQL) {
		c.Default = &result
	}
	return c.Default != nil
}
