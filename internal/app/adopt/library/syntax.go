package library

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/sample"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

// syntax writes the expressions of a mapping in one dialect. Users read and edit them.
type syntax struct{ sqldb.Dialect }

func newSyntax(kind outrider.Dialect) syntax { return syntax{sqldb.For(kind)} }

// choose returns the variant for the dialect.
func (s syntax) choose(postgres, mysql, sqlite string) string {
	switch s.Kind() {
	case outrider.Postgres:
		return postgres
	case outrider.MySQL:
		return mysql
	}
	return sqlite
}

var simpleName = regexp.MustCompile(`^[A-Za-z_]+$`)

// identifier quotes the name of a library's column only if necessary. Of these names, only offset
// is a reserved word.
func (s syntax) identifier(name string) string {
	folded := s.Kind() == outrider.Postgres && name != strings.ToLower(name)
	if folded || !simpleName.MatchString(name) || strings.EqualFold(name, "offset") {
		return s.Quote(name)
	}
	return name
}

func (s syntax) columnText(c rowstore.Column) string {
	name := s.identifier(c.Name)
	switch {
	case c.Is("text") && !sample.IsJSON(c):
		return name
	case c.Is("bytes") && s.Kind() == outrider.Postgres:
		return "convert_from(" + name + ", 'UTF8')"
	}
	return s.choose(name+"::text", "convert("+name+" using utf8mb4)", "cast("+name+" as text)")
}

func (s syntax) concat(parts ...string) string {
	if s.Kind() == outrider.MySQL {
		return "concat(" + strings.Join(parts, ", ") + ")"
	}
	return strings.Join(parts, " || ")
}

// member returns the JSON text of a member of the JSON object in a text, or NULL if it is missing.
func (s syntax) member(text, name string) string {
	return s.choose("("+text+"::json -> '"+name+"')::text", "json_extract("+text+`, '$."`+name+`"')`, "("+text+` -> '$."`+name+`"')`)
}

// field is like member, but returns a string without its quotation marks. A JSON null becomes NULL.
// On MySQL, so does the string "null".
func (s syntax) field(text, name string) string {
	return s.choose("("+text+"::json ->> '"+name+"')", "nullif(json_unquote("+s.member(text, name)+"), 'null')", "("+text+` ->> '$."`+name+`"')`)
}

// withoutNulls removes the members of a JSON object whose value is null.
func (s syntax) withoutNulls(text string) string {
	return s.choose("json_strip_nulls("+text+"::json)", "json_merge_patch('{}', "+text+")", "json_patch('{}', "+text+")")
}

// jsonString returns a text as a JSON string.
func (s syntax) jsonString(text string) string {
	return s.choose("to_json("+text+")::text", "json_quote("+text+")", "json_quote("+text+")")
}

// utcPlus returns the current time in UTC plus some hours, for a column without a time zone.
func (s syntax) utcPlus(hours int) string {
	return fmt.Sprintf(s.choose("now() at time zone 'UTC' + interval '%d hours'", "utc_timestamp() + interval %d hour", "datetime('now', '%d hours')"), hours)
}

// containsAny returns the condition that a text contains one of some strings.
func (s syntax) containsAny(text string, parts ...string) string {
	terms := make([]string, len(parts))
	for i, part := range parts {
		terms[i] = text + " like " + s.Literal("%"+part+"%")
	}
	return strings.Join(terms, " or ")
}
