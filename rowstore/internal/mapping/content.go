package mapping

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	streams "github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/internal/sqldb"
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
		return t.sql.values[name].sql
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

// ErasureHint is the fix for a payload column that cannot be emptied.
const ErasureHint = "make the column nullable, or turn off payload erasure for this source"

var errErasedExpression = errors.New("payload is a SQL expression, so there is no column to erase")

// Erasure describes how retention empties the payload column.
type Erasure struct {
	Value   string // the expression that replaces the payload
	Present string // the condition that a row has a payload
	Labeled bool   // the content type records the erasure, as in the stream stores
}

// Erasure chooses NULL if the column allows it, and otherwise an empty value of its type. It fails
// if the payload cannot be erased.
func (c Content) Erasure(q sqldb.Querier) (*Erasure, error) {
	const turnOff = "turn off payload erasure for this source"
	t := c.table
	column, col := t.Columns[t.Payload], t.Quote(t.Payload)
	if IsExpression(t.Payload) {
		return nil, outrider.WithHint(errErasedExpression, "map a column as payload, or "+turnOff)
	}
	if column == nil {
		return nil, outrider.WithHint(errors.New("payload: no column is mapped, so there is nothing to erase"), "map payload, or "+turnOff)
	}
	refuse := func(cause, hint string) (*Erasure, error) {
		return nil, outrider.WithHint(fmt.Errorf("payload: column %s cannot be erased because it %s", column.Name, cause), hint)
	}
	isJSON, err := c.holdsJSON(q, column)
	if err != nil {
		return nil, err
	}
	sized := !isJSON && len(column.EnumValues) == 0 && (column.Class == sqldb.Text || column.Class == sqldb.Binary)
	switch {
	case column.Generated:
		return refuse("is generated", turnOff)
	case column.PrimaryKey || column.Unique || t.identifies(column.Name) || t.selectsBy(column.Name):
		return refuse("also identifies or orders the event", turnOff)
	case c.ReadsLargeObjects(column.Name):
		return refuse("refers to large objects, which other rows may share", turnOff)
	case column.Nullable && sized:
		return &Erasure{`null`, `octet_length(` + col + `) > 0`, t.Builtin}, nil
	case column.Nullable:
		return &Erasure{`null`, col + ` is not null`, t.Builtin}, nil
	case sized:
		return &Erasure{`''`, `octet_length(` + col + `) > 0`, t.Builtin}, nil
	case isJSON:
		return &Erasure{`'{}'`, `concat(` + col + `, '') <> '{}'`, t.Builtin}, nil
	}
	return refuse("is NOT NULL and type "+column.Type+" has no empty value", ErasureHint)
}

// holdsJSON reports whether a column needs a JSON value as its replacement. In MariaDB, JSON is
// LONGTEXT with a check constraint, which accepts NULL.
func (c Content) holdsJSON(q sqldb.Querier, column *sqldb.Column) (bool, error) {
	if c.table.Kind() != outrider.MySQL || column.Type != "longtext" || column.Nullable {
		return strings.HasPrefix(column.Type, "json"), nil
	}
	var name, definition string
	err := q.Row([]any{&name, &definition}, `show create table `+c.table.Quoted)
	return strings.Contains(definition, `json_valid(`+c.table.Quote(column.Name)+`)`), err
}

// PossibleErasure is like Erasure, but returns nil if the mapping does not allow erasure.
func (c Content) PossibleErasure(q sqldb.Querier) (*Erasure, error) {
	e, err := c.Erasure(q)
	if outrider.Hint(err) != "" { // only refusals have a hint
		err = nil
	}
	return e, err
}

// Erased returns the condition that a finished row was erased. An adopted table has no record of
// an erasure, so every payload that has the erased value counts.
func (c Content) Erased(q sqldb.Querier) (string, error) {
	t := c.table
	switch e, err := c.PossibleErasure(q); {
	case e == nil:
		return `1 = 0`, err
	case e.Labeled:
		return t.Quote(t.Payload) + ` is null and ` + t.Quote(t.ContentType) + ` like ` + t.Literal(streams.ErasedPrefix+"%"), nil
	case e.Value == `null`:
		return t.Quote(t.Payload) + ` is null`, nil
	default:
		return `not (` + e.Present + `)`, nil
	}
}

// Applied is like Content.Erased, for an archived event. e may be nil.
func (e *Erasure) Applied(rec *outrider.Record) bool {
	switch {
	case e == nil:
		return false
	case e.Labeled:
		return len(rec.Payload) == 0 && streams.Erased(rec.ContentType)
	case e.Value == `null`:
		return rec.Payload == nil
	}
	return string(rec.Payload) == strings.Trim(e.Value, `'`)
}
