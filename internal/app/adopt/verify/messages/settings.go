package messages

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/yamltext"
	"github.com/outrider-dev/outrider/rowstore"
)

// Settings are the values in effect, which a Fix never suggests.
type Settings struct {
	Table rowstore.Table
	// Destination has the values of the destination, by Fix.Key.
	Destination map[string]string
}

// has reports whether a Fix would change nothing.
func (s *Settings) has(f Fix) bool {
	t := &s.Table
	switch f.Key {
	case "table.unordered":
		return t.Unordered
	case "table.header_columns":
		return slices.ContainsFunc(t.HeaderColumns, func(item string) bool {
			name, value, _ := strings.Cut(item, "=")
			if sql, ok := rowstore.Expression(value); ok {
				return f.Value == headerExpression(name, sql)
			}
			return f.Value == yamltext.Value(item) || name == value && f.Value == yamltext.Value(name)
		})
	}
	value, ok := map[string]string{
		"table.event_id": t.EventID, "table.type": t.Type, "table.aggregate_type": t.AggregateType, "table.aggregate_id": t.AggregateID,
		"table.key": t.Key, "table.topic": t.Topic, "table.payload": t.Payload, "table.content_type": t.ContentType,
	}[f.Key]
	if !ok {
		value = s.Destination[f.Key]
	}
	if sql, ok := rowstore.Expression(value); ok {
		return f.Value == expression(sql)
	}
	return f.Value == value || f.Value == yamltext.Value(value)
}

// expression returns the YAML value of a SQL expression.
func expression(sql string) string { return "{sql: " + yamltext.Quote(sql) + "}" }

// headerExpression returns an item of header_columns with a SQL expression.
func headerExpression(name, sql string) string {
	return "{name: " + yamltext.Value(name) + ", sql: " + yamltext.Quote(sql) + "}"
}
