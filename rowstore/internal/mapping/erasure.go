package mapping

import (
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	streams "github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// ErasureHint is the fix for a payload column that cannot be emptied.
const ErasureHint = "make the column nullable, or turn off payload erasure for this source"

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
	case column.PrimaryKey || column.Unique || t.identifies(column.Name):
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
