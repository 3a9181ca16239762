package rowstore

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// checkContent refuses payload and headers columns whose content cannot be read.
func (e *events) checkContent() error {
	if !slices.Contains([]string{"", "auto", "read", "none"}, e.LargeObjects) {
		return fmt.Errorf("large_objects: %q is not auto, read or none", e.LargeObjects)
	}
	if e.LargeObjects == "read" && e.kind != outrider.Postgres {
		return outrider.WithHint(errors.New("large_objects: only PostgreSQL has large objects"), "remove the setting")
	}
	for _, name := range []string{e.Payload, e.Headers} {
		if c := e.columns[name]; c != nil && (c.base == "oid[]" || c.base == "lo[]") {
			return outrider.WithHint(fmt.Errorf("column %s is an array of large object references", name), "map a column that holds the content or a single reference")
		}
	}
	for _, h := range e.HeaderColumns {
		if _, name, _ := cutHeader(h); e.columns[name].base == "oid" && e.LargeObjects != "none" {
			return outrider.WithHint(fmt.Errorf("header_columns: column %s holds large object references", name), "remove it, or set large_objects: none to send the number")
		}
	}
	return nil
}

// reference returns the value of a column as the oid of a large object, NULL where it cannot be
// one. It returns "" for a column that holds no references. Hibernate stores the oid of a
// @Lob String as digits in a text column.
func (e *events) reference(name string) string {
	c := e.columns[name]
	switch {
	case c == nil:
		return ""
	case c.base == "oid":
		return e.col(name) + `::oid`
	case e.LargeObjects == "none", !slices.Contains([]string{"text", "character varying", "character", "bigint", "integer", "numeric"}, c.base):
		return ""
	}
	text := e.col(name) + `::text`
	return `case when octet_length(` + text + `) > 10 then null when ` + text + ` collate "C" !~ '^[1-9][0-9]*$' then null
		when ` + text + `::bigint < 4294967296 then ` + text + `::oid end`
}

// readsLargeObjects reports whether the references in a column are replaced by their content.
func (e *events) readsLargeObjects(name string) bool {
	return e.reference(name) != "" && (e.columns[name].base == "oid" || e.LargeObjects == "read")
}

// largeObjectExists is true or NULL. Unlike EXISTS, a scalar subquery is never planned as a hash
// of the whole catalog. The aliases keep catalog columns from hiding those of the table.
func largeObjectExists(oid string) string {
	return `(select true from pg_catalog.pg_largeobject_metadata m (outrider_oid) where outrider_oid = ` + oid + `)`
}

// content returns the bytes to send for the payload or headers column.
func (e *events) content(name string) string {
	c, col := e.columns[name], e.col(name)
	switch {
	case c == nil:
	case e.readsLargeObjects(name):
		oid := e.reference(name)
		return `case when ` + oid + ` is null then convert_to(` + col + `::text, 'UTF8') when ` + largeObjectExists(oid) + ` then lo_get(` + oid + `) end`
	case c.base == "bytea": // as text, a domain over bytea is hexadecimal
		return col + `::bytea`
	case e.kind == outrider.SQLite && strings.HasPrefix(c.Type, "json"): // JSONB is internal to SQLite
		return `case when typeof(` + col + `) = 'blob' and json_valid(` + col + `, 8) and not json_valid(cast(` + col + ` as text)) then json(` + col + `) else ` + col + ` end`
	}
	return e.text1(name)
}

// unresolved returns the name of a column whose reference is ambiguous or dangling, or NULL.
func (e *events) unresolved() string {
	cases := ``
	for _, name := range []string{e.Payload, e.Headers} {
		oid := e.reference(name)
		if oid == "" {
			continue
		}
		wrong := largeObjectExists(oid)
		if e.readsLargeObjects(name) {
			wrong += ` is null`
		}
		cases += ` when ` + oid + ` is not null and ` + wrong + ` then ` + e.text(name)
	}
	if cases == `` {
		return `null`
	}
	return `case` + cases + ` end`
}

// unresolvedError explains why unresolved returned a column. The text is stored with the row, so
// it includes the fix.
func (e *events) unresolvedError(name string) error {
	if e.readsLargeObjects(name) {
		return fmt.Errorf("column %s refers to a large object that does not exist; restore the object or skip the row", name)
	}
	return fmt.Errorf("column %s holds the number of a large object; set large_objects: read to send its content, or none to send the number", name)
}

// explainLargeObject adds a hint to the server's refusal to read a large object.
func explainLargeObject(err error) error {
	if !strings.Contains(err.Error(), "permission denied for large object") {
		return err
	}
	return outrider.WithHint(err, "privileges on a table do not cover its large objects; make the relay's role a member of the role that creates them")
}
