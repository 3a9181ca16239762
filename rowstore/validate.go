package rowstore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
)

// Validate returns the first error of a mapping that is wrong for any table of the dialect.
// It needs no database. Open also compares the mapping with the table's columns.
func (t Table) Validate(dialect outrider.Dialect) error {
	if dialects[dialect] == nil {
		return fmt.Errorf("unknown dialect %v", dialect)
	}
	e := t.withPlaceholderColumns(dialect)
	for _, h := range e.HeaderColumns {
		if _, column, _ := cutHeader(h); column == "" {
			return fmt.Errorf("header_columns: %q names no column; expected COLUMN or HEADER=COLUMN", h)
		}
	}
	return cmp.Or(e.checkStatus(), e.checkTogether(), e.checkOverwritten(), e.checkContent())
}

// ValidateRetention returns the reason why retention cannot work with the mapping, if it is known
// without a database. erase states whether payloads are to be erased.
func (t Table) ValidateRetention(erase bool) error {
	e := &events{Table: t.withDefaults()}
	identifying := slices.Concat([]string{e.ID, e.EventID, e.AggregateType, e.AggregateID, e.Type, e.Key, e.CreatedAt}, e.Order, e.Except)
	switch {
	case erase && e.Payload == "":
		return outrider.WithHint(errors.New("no payload column is mapped, so there is nothing to erase"), "map payload, or remove the period for payloads")
	case erase && slices.Contains(identifying, e.Payload):
		return outrider.WithHint(fmt.Errorf("column %s cannot be erased because it also identifies or orders the event", e.Payload), "remove the period for payloads")
	}
	return e.checkAge()
}

// withPlaceholderColumns assumes that each mapped column exists and accepts any value.
func (t Table) withPlaceholderColumns(dialect outrider.Dialect) *events {
	e := &events{dialect: dialects[dialect], Table: t.withDefaults(), columns: map[string]*Column{}}
	names := []string{e.ID, e.Payload, e.Headers}
	if e.Status != nil {
		names = append(names, e.Status.Column)
	}
	for _, h := range e.HeaderColumns {
		_, column, _ := cutHeader(h)
		names = append(names, column)
	}
	for _, name := range names {
		e.columns[name] = &Column{Name: name, Null: true, Unique: true, class: texts}
	}
	return e
}
