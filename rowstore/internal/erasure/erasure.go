// Package erasure decides how the payload column of a mapping is emptied, and recognizes the rows
// and archived events whose payload was erased. It writes nothing.
package erasure

import (
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	streams "github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// Hint is the fix for a payload column that cannot be emptied.
const Hint = "make the column nullable, or turn off payload erasure for this source"

// Method describes how retention empties the payload column.
type Method struct {
	Value   string // the expression that replaces the payload
	Present string // the condition that a row has a payload
	Labeled bool   // the content type records the erasure, as in the stream stores
}

// Choose chooses NULL if the column allows it, and otherwise an empty value of its type. It fails
// if the payload cannot be erased.
func Choose(q sqldb.Querier, t *mapping.Mapping) (*Method, error) {
	const turnOff = "turn off payload erasure for this source"
	column, col := t.Columns[t.Payload], t.Quote(t.Payload)
	if mapping.IsExpression(t.Payload) {
		return nil, outrider.WithHint(mapping.ErrErasedExpression, "map a column as payload, or "+turnOff)
	}
	if column == nil {
		return nil, outrider.WithHint(errors.New("payload: no column is mapped, so there is nothing to erase"), "map payload, or "+turnOff)
	}
	refuse := func(cause, hint string) (*Method, error) {
		return nil, outrider.WithHint(fmt.Errorf("payload: column %s cannot be erased because it %s", column.Name, cause), hint)
	}
	isJSON, err := holdsJSON(q, t, column)
	if err != nil {
		return nil, err
	}
	sized := !isJSON && len(column.EnumValues) == 0 && (column.Class == sqldb.Text || column.Class == sqldb.Binary)
	switch {
	case column.Generated:
		return refuse("is generated", turnOff)
	case column.PrimaryKey || column.Unique || t.Identifies(column.Name):
		return refuse("also identifies or orders the event", turnOff)
	case t.Content.ReadsLargeObjects(column.Name):
		return refuse("refers to large objects, which other rows may share", turnOff)
	case column.Nullable && sized:
		return &Method{`null`, `octet_length(` + col + `) > 0`, t.Builtin}, nil
	case column.Nullable:
		return &Method{`null`, col + ` is not null`, t.Builtin}, nil
	case sized:
		return &Method{`''`, `octet_length(` + col + `) > 0`, t.Builtin}, nil
	case isJSON:
		return &Method{`'{}'`, `concat(` + col + `, '') <> '{}'`, t.Builtin}, nil
	}
	return refuse("is NOT NULL and type "+column.Type+" has no empty value", Hint)
}

// holdsJSON reports whether a column needs a JSON value as its replacement. In MariaDB, JSON is
// LONGTEXT with a check constraint, which accepts NULL.
func holdsJSON(q sqldb.Querier, t *mapping.Mapping, column *sqldb.Column) (bool, error) {
	if t.Kind() != outrider.MySQL || column.Type != "longtext" || column.Nullable {
		return strings.HasPrefix(column.Type, "json"), nil
	}
	var name, definition string
	err := q.Row([]any{&name, &definition}, `show create table `+t.Quoted)
	// The name has no quotes if sql_quote_show_create is off.
	return strings.Contains(definition, `json_valid(`+t.Quote(column.Name)+`)`) || strings.Contains(definition, `json_valid(`+column.Name+`)`), err
}

// Possible is like Choose, but returns nil if the mapping does not allow erasure.
func Possible(q sqldb.Querier, t *mapping.Mapping) (*Method, error) {
	e, err := Choose(q, t)
	if outrider.Hint(err) != "" { // only refusals have a hint
		err = nil
	}
	return e, err
}

// Erased returns the condition that a finished row was erased. An adopted table has no record of
// an erasure, so every payload that has the erased value counts.
func Erased(q sqldb.Querier, t *mapping.Mapping) (string, error) {
	switch e, err := Possible(q, t); {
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

// Applied is like Erased, for an archived event. e may be nil.
func (e *Method) Applied(rec *outrider.Record) bool {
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
