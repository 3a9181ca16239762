package config

import (
	"reflect"
	"strings"

	"github.com/outrider-dev/outrider/rowstore"
)

// Values of the struct tag sql, which allows SQL expressions in a key, its items or its values.
const (
	unnamedSQL = "value"  // {sql: TEXT}
	namedSQL   = "header" // {name: HEADER, sql: TEXT}
)

// itemTag returns the part of a list's or map's tag that applies to its elements.
func itemTag(tag reflect.StructTag) reflect.StructTag {
	return reflect.StructTag(`sql:"` + tag.Get("sql") + `"`)
}

// expression decodes a map that stands for a SQL expression.
func (d *decoder) expression(n *node, v reflect.Value, tag reflect.StructTag, path string) {
	problems := len(d.problems)
	var header struct {
		Name string `yaml:"name" needed:"true"`
		SQL  string `yaml:"sql" needed:"true"`
	}
	var value struct {
		SQL string `yaml:"sql" needed:"true"`
	}
	if tag.Get("sql") == unnamedSQL {
		d.structure(n, reflect.ValueOf(&value).Elem(), path)
		v.SetString(rowstore.SQL(value.SQL))
		return
	}
	d.structure(n, reflect.ValueOf(&header).Elem(), path)
	if len(d.problems) == problems && (header.Name == "" || strings.Contains(header.Name, "=")) {
		d.fail(n.position, join(path, "name"), "is %q; expected a header name without =", header.Name)
	}
	v.SetString(header.Name + "=" + rowstore.SQL(header.SQL))
}

// refuseExpression reports {sql: TEXT} in a key that does not allow it.
func (d *decoder) refuseExpression(n *node, path string) {
	if strings.HasSuffix(path, ".table.where") {
		d.fail(n.position, path, `is always SQL; write the condition as text, as in where: "status = 'NEW'"`)
		return
	}
	var keys []string
	for f := range tableType.Elem().Fields() {
		if f.Tag.Get("sql") != "" {
			keys = append(keys, f.Tag.Get("yaml"))
		}
	}
	d.fail(n.position, path, "cannot be a SQL expression; only these keys of a table can: %s", strings.Join(keys, ", "))
}

// columnValues decodes a map from column names to values.
func (d *decoder) columnValues(n *node, v reflect.Value, tag reflect.StructTag, path string) {
	if n.kind != mapping {
		d.wrongKind(n, path, mapping)
		return
	}
	values := make(map[string]string, len(n.entries))
	for _, e := range n.entries {
		var value string
		at := join(path, e.key)
		d.at[at] = e.position
		d.requireValue(e.value, at, `a value, {sql: EXPRESSION}, or "NULL" in quotes`)
		d.field(e.value, reflect.ValueOf(&value).Elem(), itemTag(tag), at)
		values[e.key] = value
	}
	v.Set(reflect.ValueOf(values))
}

// refuseCapturedSQL reports the expressions of a captured table. Capture copies columns, and with
// a log it has no row on which to evaluate SQL.
func (k *checker) refuseCapturedSQL(path string) {
	for at := range k.at {
		if key, ok := strings.CutSuffix(at, ".sql"); ok && within(key, path) && !within(key, path+".on_delivery") {
			k.bad(key, "cannot be a SQL expression with capture; map a column, or remove capture, so that the relay polls the table")
		}
	}
}
