package messages

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// origin is where in a row the publisher takes a value from.
type origin struct {
	column string
	path   []string // of a member of the column's JSON
}

// read returns the origin's value in a row, or nil.
func (o origin) read(row *Row) (value []byte) {
	text, ok := row.Columns[o.column]
	if !ok {
		return nil
	}
	if o.path == nil {
		return append([]byte{}, text...)
	}
	visitMembers([]byte(text), nil, func(path []string, member []byte) {
		if slices.Equal(path, o.path) {
			value = member
		}
	})
	return value
}

// plainName matches the names that need no quotes in a JSON path or in YAML.
var plainName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// sql returns the expression that reads the value as text. nullable means that some rows have none.
func (o origin) sql(dialect outrider.Dialect, nullable bool) string {
	column := o.column
	if !plainName.MatchString(column) || column != strings.ToLower(column) {
		column = sqldb.For(dialect).Quote(column)
	}
	path := "'$." + strings.Join(o.path, ".") + "'"
	switch {
	case o.path == nil && dialect == outrider.Postgres:
		return column + "::text"
	case o.path == nil:
		return column
	case dialect == outrider.MySQL && nullable: // json_unquote returns a JSON null as text
		return "nullif(" + o.sql(dialect, false) + ", 'null')"
	case dialect == outrider.MySQL:
		return "json_unquote(json_extract(" + column + ", " + path + "))"
	case dialect == outrider.SQLite:
		return "json_extract(" + column + ", " + path + ")"
	default:
		return column + "::json #>> '{" + strings.Join(o.path, ",") + "}'"
	}
}

// sample is a value that the publisher sent for a row. The value is nil if it sent none.
type sample struct {
	row   *Row
	value []byte
}

// lacksValue reports whether the publisher sent no value for some row.
func lacksValue(samples []sample) bool {
	return slices.ContainsFunc(samples, func(s sample) bool { return s.value == nil })
}

// findOrigin returns the simplest origin that yields the value of every sample.
func findOrigin(samples []sample, same func(a, b []byte) bool) (origin, bool) {
	i := slices.IndexFunc(samples, func(s sample) bool { return s.value != nil })
	if i < 0 {
		return origin{}, false
	}
	var candidates []origin
	for column, text := range samples[i].row.Columns {
		candidates = append(candidates, origin{column: column})
		visitMembers([]byte(text), nil, func(path []string, member []byte) {
			if same(member, samples[i].value) && !slices.ContainsFunc(path, func(name string) bool { return !plainName.MatchString(name) }) {
				candidates = append(candidates, origin{column, path})
			}
		})
	}
	slices.SortFunc(candidates, func(a, b origin) int {
		return cmp.Or(len(a.path)-len(b.path), strings.Compare(a.column, b.column), slices.Compare(a.path, b.path))
	})
	for _, o := range candidates {
		if !slices.ContainsFunc(samples, func(s sample) bool { return !same(o.read(s.row), s.value) }) {
			return o, true
		}
	}
	return origin{}, false
}

// findConstant returns the text that all samples have. One sample is no evidence of a constant.
func findConstant(samples []sample) (string, bool) {
	if len(samples) < 2 || samples[0].value == nil || !utf8.Valid(samples[0].value) {
		return "", false
	}
	first := samples[0].value
	return string(first), !slices.ContainsFunc(samples, func(s sample) bool { return !sameBytes(s.value, first) })
}

func sameJSON(a, b []byte) bool { return sameBytes(a, b) || digestOf(a) == digestOf(b) }

var plainScalar = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.=-]*$`)
