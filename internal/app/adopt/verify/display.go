package verify

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// excerptLength is the number of bytes of a value that a report shows.
const excerptLength = 60

// display formats the values of columns, and applies the masking rules to them.
type display struct {
	table   rowstore.Table
	mask    ops.Mask
	dialect sqldb.Dialect
	secrets secrets
}

// masks reports whether there are masking rules.
func (d display) masks() bool { return d.mask.All || len(d.mask.Fields)+len(d.mask.Headers) > 0 }

// name returns the name of a target, or a position in it, unless it contains a masked value.
func (d display) name(text string) string {
	if d.secrets.appearIn(text) {
		return errtext.Masked
	}
	return text
}

// hides reports whether a column is masked like a field or header of that name, or supplies a masked header
// or a payload with masked fields.
func (d display) hides(column string) bool {
	maskedHeader := func(setting string) bool {
		name, source, renamed := strings.Cut(setting, "=")
		return (reads(source, column) || !renamed && name == column) && d.hidesHeader(name)
	}
	field, _ := json.Marshal(map[string]int{column: 0}) // a map of strings is always valid
	return d.mask.Preview(field, 0).Masked || d.hidesHeader(column) || slices.ContainsFunc(d.table.HeaderColumns, maskedHeader) ||
		len(d.mask.Fields) > 0 && reads(d.table.Payload, column) || len(d.mask.Headers) > 0 && reads(d.table.Headers, column)
}

func (d display) hidesHeader(name string) bool {
	return d.mask.MaskHeaders(map[string]string{name: ""})[name] != ""
}

// reads reports whether a setting is a column, or an expression that may use it.
func reads(setting, column string) bool {
	expression, ok := rowstore.Expression(setting)
	return setting == column || ok && strings.Contains(strings.ToLower(expression), strings.ToLower(column))
}

// conceals reports whether a value of a column must not be shown. Any JSON value can have masked fields.
func (d display) conceals(column, value string) bool {
	return d.hides(column) || d.masks() && strings.ContainsAny(value, "{[") || d.secrets.appearIn(value)
}

// value returns an excerpt of a column.
func (d display) value(o *observed.Row, column string) string {
	switch value, ok := o.Values[column]; {
	case !ok:
		return "NULL"
	case d.conceals(column, value):
		return errtext.Masked
	case len(value) > excerptLength:
		return strings.ToValidUTF8(value[:excerptLength], "") + "…"
	case value == "":
		return "''"
	default:
		return strings.ToValidUTF8(value, "�")
	}
}

// assignment returns a column with its value, or "" if column is empty.
func (d display) assignment(o *observed.Row, column string) string {
	if column == "" {
		return ""
	}
	return column + " = " + d.value(o, column)
}

var (
	plainIdentifier = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)
	plainYAML       = regexp.MustCompile(`^\w+$`)
)

// identifier returns a column's name for use in SQL.
func (d display) identifier(column string) string {
	if plainIdentifier.MatchString(column) {
		return column
	}
	return d.dialect.Quote(column)
}

// yamlValues returns values of a column for use in a configuration file.
func (d display) yamlValues(column string, values ...string) []string {
	for i, value := range values {
		if d.conceals(column, value) {
			value = errtext.Masked
		}
		if values[i] = value; !plainYAML.MatchString(value) || strings.EqualFold(value, "NULL") {
			values[i] = yamltext.Quote(value)
		}
	}
	return values
}
