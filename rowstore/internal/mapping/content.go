package mapping

import (
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Content has the SQL that reads the payload and headers columns, which on PostgreSQL can refer
// to large objects.
type Content struct{ table *Table }

// Bytes returns the expression for the bytes to send from a column, or NULL if name is empty.
func (c Content) Bytes(name string) string {
	t := c.table
	column, col := t.Columns[name], t.Quote(name)
	switch {
	case IsExpression(name):
		return t.sql.values[name].SQL
	case column == nil:
	case c.ReadsLargeObjects(name):
		oid := c.reference(name)
		return `case when ` + oid + ` is null then convert_to(` + col + `::text, 'UTF8') when ` + largeObjectExists(oid) + ` then lo_get(` + oid + `) end`
	case column.BaseType == "bytea": // as text, a domain over bytea is hexadecimal
		return col + `::bytea`
	case t.Kind() == outrider.SQLite && strings.HasPrefix(column.Type, "json"): // JSONB is internal to SQLite
		return `case when typeof(` + col + `) = 'blob' and json_valid(` + col + `, 8) and not json_valid(cast(` + col + ` as text)) then json(` + col + `) else ` + col + ` end`
	}
	return t.Text(name)
}

// reference returns the value of a column as the oid of a large object, NULL where it cannot be
// one. It returns "" for a column that holds no references. Hibernate stores the oid of a
// @Lob String as digits in a text column.
func (c Content) reference(name string) string {
	t := c.table
	switch column := t.Columns[name]; {
	case column == nil:
		return ""
	case column.BaseType == "oid":
		return t.Quote(name) + `::oid`
	case t.LargeObjects == "none", !slices.Contains([]string{"text", "character varying", "character", "bigint", "integer", "numeric"}, column.BaseType):
		return ""
	}
	text := t.Quote(name) + `::text`
	return `case when octet_length(` + text + `) > 10 then null when ` + text + ` collate "C" !~ '^[1-9][0-9]*$' then null
		when ` + text + `::bigint < 4294967296 then ` + text + `::oid end`
}

// ReadsLargeObjects reports whether the references in a column are replaced by their content.
func (c Content) ReadsLargeObjects(name string) bool {
	return c.reference(name) != "" && (c.table.Columns[name].BaseType == "oid" || c.table.LargeObjects == "read")
}

// largeObjectExists is true or NULL. Unlike EXISTS, a scalar subquery is never planned as a hash
// of the whole catalog. The aliases keep catalog columns from hiding those of the table.
func largeObjectExists(oid string) string {
	return `(select true from pg_catalog.pg_largeobject_metadata m (outrider_oid) where outrider_oid = ` + oid + `)`
}

// Unresolved returns the expression for the name of a column whose reference is ambiguous or
// dangling. It is the literal null if no column can hold a reference.
func (c Content) Unresolved() string {
	cases := ``
	for _, name := range []string{c.table.Payload, c.table.Headers} {
		oid := c.reference(name)
		if oid == "" {
			continue
		}
		wrong := largeObjectExists(oid)
		if c.ReadsLargeObjects(name) {
			wrong += ` is null`
		}
		cases += ` when ` + oid + ` is not null and ` + wrong + ` then ` + c.table.Literal(name)
	}
	if cases == `` {
		return `null`
	}
	return `case` + cases + ` end`
}

// UnresolvedError explains why Unresolved returned a column. The text is stored with the row, so
// it includes the fix.
func (c Content) UnresolvedError(name string) error {
	if c.ReadsLargeObjects(name) {
		return fmt.Errorf("column %s refers to a large object that does not exist; restore the object or skip the row", name)
	}
	return fmt.Errorf("column %s holds the number of a large object; set large_objects: read to send its content, or none to send the number", name)
}

// ExplainLargeObject adds a hint to the server's refusal to read a large object.
func ExplainLargeObject(err error) error {
	if !strings.Contains(err.Error(), "permission denied for large object") {
		return err
	}
	return outrider.WithHint(err, "privileges on a table do not cover its large objects; make the relay's role a member of the role that creates them")
}
