package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
)

func fileWithTable(source, keys string) string {
	return "sources: [{name: s, postgres: {dsn: 'postgres://h/db'}, " + source + "table: {name: t, " + keys + "}}]\ndestinations: [{name: d, log: {}}]\n"
}

func TestExpressionsAreDecodedAndExplained(t *testing.T) {
	t.Parallel()
	file := fileWithTable("", `payload: {sql: "a ->> 'b'"}, type: "sql:x", topic: =orders, header_columns: [x=y, {name: r, sql: "f(a, b)"}],`+
		` on_delivery: {state: DONE, file: "NULL", at: {sql: now()}}`)
	c, err := Parse("f", []byte(file), environment)
	if err != nil {
		t.Fatal(err)
	}
	table := c.Sources[0].Table
	if got, want := []any{table.Payload, table.Type, table.Topic, table.HeaderColumns, table.OnDelivery}, []any{
		rowstore.SQL("a ->> 'b'"), "sql:x", "=orders", []string{"x=y", "r=" + rowstore.SQL("f(a, b)")},
		map[string]string{"state": "DONE", "file": "NULL", "at": rowstore.SQL("now()")},
	}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := editorCheck(t)(file); err != nil {
		t.Errorf("the JSON Schema refuses the file: %v", err)
	}
	settings, err := Explain("f", []byte(file), environment)
	if err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{"payload.sql": "a ->> 'b'", "header_columns[1].name": "r", "on_delivery.file": "NULL", "on_delivery.at.sql": "now()"} {
		if !slices.ContainsFunc(settings, func(s Setting) bool {
			return s.Key == "sources[0].table."+key && s.Value == value && s.Origin == FromFile
		}) {
			t.Errorf("Explain omits %s: %s", key, value)
		}
	}
}

func TestExpressionsAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ source, keys, want string }{
		{"", `id: {sql: a}`, "table.id: cannot be a SQL expression; only these keys of a table can: event_id,"},
		{"", `order: [{sql: a}]`, "order[0]: cannot be a SQL expression"},
		{"", `status: {pending: {sql: a}}`, "status.pending: cannot be a SQL expression"},
		{"", `where: {sql: a}`, "where: is always SQL"},
		{"", `payload: {sq: a}`, `did you mean "sql"?`},
		{"", `payload: "\0sql:a"`, "payload: contains a NUL character"},
		{"", `header_columns: "h=\0sql:a"`, "header_columns: contains a NUL character"},
		{"", `header_columns: [{sql: a}]`, "header_columns[0].name: is required"},
		{"", `header_columns: [{name: a=b, sql: a}]`, "expected a header name without ="},
		{"", `on_delivery: {a: null}`, `"NULL" in quotes`},
		{"", `on_delivery: a`, "expected a map"},
		{"capture: trigger, ", `key: {sql: a}`, "table.key: cannot be a SQL expression with capture"},
		{"capture: log, ", `header_columns: [{name: h, sql: a}]`, "header_columns[0]: cannot be a SQL expression with capture"},
		{"capture: log, ", `topic: =a`, "topic: cannot be a constant with capture"},
	} {
		if _, err := Parse("f", []byte(fileWithTable(c.source, c.keys)), environment); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", c.keys, err, c.want)
		}
	}
}
