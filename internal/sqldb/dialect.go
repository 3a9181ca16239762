// Package sqldb hides the differences between PostgreSQL, MySQL and SQLite from code that builds
// SQL: quoting, the clock, locking clauses, transactions, the catalog and error codes.
package sqldb

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// The server's time in microseconds since 1970, for constant SQL. SQLite's clock ticks in milliseconds.
// Unlike Dialect.Now, PostgresClock advances during a statement.
const (
	PostgresClock = `(extract(epoch from clock_timestamp()) * 1000000)::bigint`
	MySQLNow      = `timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))`
	SQLiteNow     = `(cast(round((julianday('now') - 2440587.5) * 86400000.0) as integer) * 1000)`
)

// Dialect writes the SQL of one database. Placeholders are always written as ?; see DB.Bind.
type Dialect interface {
	Kind() outrider.Dialect
	// Quote quotes one identifier.
	Quote(identifier string) string
	// QuoteTable quotes a table name, which can have a schema; see SplitName.
	QuoteTable(name string) string
	// Literal returns a string literal.
	Literal(text string) string
	// Now is the server's time at the start of the statement, in microseconds since 1970.
	Now() string
	// Bigint is the type name that casts a value to a 64-bit integer.
	Bigint() string
	// ForUpdate is the clause, with a leading space, that locks the rows of a query.
	ForUpdate() string
	// SkipLocked is like ForUpdate, but omits rows that another transaction has locked.
	SkipLocked() string
	// Upsert is the end of an INSERT that updates some columns if a row with the key exists.
	Upsert(key string, columns ...string) string
	// InList is the condition that a column has one of the values. There must be at least one
	// value, and all must have the same Go type.
	InList(column, columnType string, values []any) (string, []any)
	// Narrow combines a condition that an index serves with one that must not affect the plan.
	Narrow(indexed, filter string) string
	// ForceIndex adds an index hint to a table, if the database has such hints.
	ForceIndex(table, index string) string

	// columnsQuery selects the fields of Column for each column of a table.
	columnsQuery(table string) (string, []any)
	// indexesQuery selects one row for each column of each index; see Indexes.
	indexesQuery(schema, name string) (string, []any)
}

// For returns the Dialect of a database, or nil if the database is unknown.
func For(kind outrider.Dialect) Dialect {
	switch kind {
	case outrider.Postgres:
		return postgres{}
	case outrider.MySQL:
		return mysql{}
	case outrider.SQLite:
		return sqlite{}
	}
	return nil
}

var tableName = regexp.MustCompile("^(?:(\"[^\"]+\"|`[^`]+`|[^.\"`]+)\\.)?(\"[^\"]+\"|`[^`]+`|[^.\"`]+)$")

// SplitName splits shop.outbox into the schema shop and the table outbox. A part that contains a
// dot must be in double quotes or backticks, as in "cap.published".
func SplitName(name string) (schema, table string) {
	if m := tableName.FindStringSubmatch(name); m != nil {
		return strings.Trim(m[1], "\"`"), strings.Trim(m[2], "\"`")
	}
	return "", name
}

// Placeholders returns the placeholders of several rows, such as (?,?),(?,?).
func Placeholders(rows, columns int) string {
	one := "(" + strings.TrimSuffix(strings.Repeat("?,", columns), ",") + ")"
	return strings.TrimSuffix(strings.Repeat(one+",", rows), ",")
}

// Bit converts a boolean for an integer column.
func Bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// enclose surrounds text with a quotation mark, and doubles that mark inside it.
func enclose(mark, text string) string {
	return mark + strings.ReplaceAll(text, mark, mark+mark) + mark
}

func quoteTable(d Dialect, name string) string {
	schema, table := SplitName(name)
	return qualify(d, schema, table)
}

func qualify(d Dialect, schema, table string) string {
	if schema == "" {
		return d.Quote(table)
	}
	return d.Quote(schema) + "." + d.Quote(table)
}

// assignments returns "a = PREFIXaSUFFIX, ..." for the columns of an upsert.
func assignments(columns []string, prefix, suffix string) string {
	set := make([]string, len(columns))
	for i, c := range columns {
		set[i] = c + ` = ` + prefix + c + suffix
	}
	return strings.Join(set, `, `)
}

// standard has the defaults that at least two databases share.
type standard struct{}

func (standard) Quote(identifier string) string    { return enclose(`"`, identifier) }
func (standard) Literal(text string) string        { return enclose(`'`, text) }
func (standard) Bigint() string                    { return `bigint` }
func (standard) ForUpdate() string                 { return ` for update` }
func (standard) SkipLocked() string                { return ` for update skip locked` }
func (standard) ForceIndex(table, _ string) string { return table }

func (standard) Upsert(key string, columns ...string) string {
	return ` on conflict (` + key + `) do update set ` + assignments(columns, `excluded.`, ``)
}

func (standard) InList(column, _ string, values []any) (string, []any) {
	return column + ` in ` + Placeholders(1, len(values)), values
}

func (standard) Narrow(indexed, filter string) string { return indexed + ` and ` + filter }

// Placeholder returns the placeholder that a database uses for argument n. The first argument is 1.
func Placeholder(kind outrider.Dialect, n int) string {
	if kind == outrider.Postgres {
		return "$" + strconv.Itoa(n)
	}
	return "?"
}

// Rebind replaces every ? in a query with the placeholder of a database. Unlike DB.Bind, it does
// not parse the query, so quoted text must not contain a question mark.
func Rebind(kind outrider.Dialect, query string) string {
	if kind != outrider.Postgres {
		return query
	}
	parts := strings.Split(query, "?")
	for n := 1; n < len(parts); n++ {
		parts[n] = Placeholder(kind, n) + parts[n]
	}
	return strings.Join(parts, "")
}
