package mapping

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// ordersKeys reports whether several events can have one key, and must then be sent in order.
func (s *Spec) ordersKeys() bool {
	key := cmp.Or(s.Key, s.AggregateID)
	return !s.Unordered && !s.HasWorkers() && key != s.ID && key != s.EventID
}

// CheckOrder refuses a mapping in which an ID that may be random decides the order of a key's
// events. An integer ID is trusted, and so is one that order names.
func (t *Table) CheckOrder() error {
	id := t.Columns[t.ID]
	if id == nil || id.Class == sqldb.Integer || !t.ordersKeys() || slices.Contains(t.Order, t.ID) {
		return nil
	}
	if len(t.Order) == 0 {
		return fmt.Errorf("order: is required, because the events have a key and %s is not a number; %s", t.ID, t.orderAdvice())
	}
	if !t.allTie(t.Order) {
		return nil
	}
	return fmt.Errorf("order: the events of one transaction can have the same %s, and %s then decides their order; %s",
		strings.Join(t.Order, " and "), t.ID, t.tieAdvice(t.Order))
}

var (
	// sharedTime matches a default that is the same for all rows of a transaction or a statement.
	sharedTime = regexp.MustCompile(`(?i)\b(now|current_timestamp|(local|transaction_|statement_|utc_)timestamp|unixepoch)\b`)
	// coarseTime matches the types that have no microseconds. On MySQL, those without a precision also lack them.
	coarseTime = regexp.MustCompile(`^(timestamp|datetime)\([0-5]\)`)
)

// ties reports whether a column is a time that cannot separate the events of one transaction.
func (t *Table) ties(name string) bool {
	switch c := t.Columns[name]; {
	case c == nil:
		return false
	case sharedTime.MatchString(c.Default):
		return true
	case c.Class == sqldb.Integer:
		return name == t.CreatedAt && t.Unit != "us"
	default:
		return coarseTime.MatchString(c.Type) || t.Kind() == outrider.MySQL && c.Class.IsTime() && !strings.Contains(c.Type, "(")
	}
}

func (t *Table) allTie(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !t.ties(name) })
}

// orderAdvice returns the line to add to a mapping that has no order.
func (t *Table) orderAdvice() string {
	for _, name := range slices.Sorted(maps.Keys(t.Columns)) {
		if t.Columns[name].AutoIncrement {
			return "add to the mapping: " + orderLine(name)
		}
	}
	ascending := "if the IDs ascend, as UUIDv7 and ULID do, add to the mapping: " + orderLine(t.ID) + "; otherwise "
	switch {
	case t.Columns[t.CreatedAt] == nil || !t.HasFixedCreationTime():
		return ascending + addSequence
	case t.ties(t.CreatedAt):
		return ascending + "add " + orderLine(t.CreatedAt) + ", and " + t.tieAdvice([]string{t.CreatedAt})
	}
	return ascending + "add " + orderLine(t.CreatedAt)
}

const addSequence = "add an identity or auto-increment column, and set order to it"

// tieAdvice returns how to avoid the ties of some order columns, and how to accept them.
func (t *Table) tieAdvice(order []string) string {
	avoid := addSequence
	if c := t.Columns[order[len(order)-1]]; t.Kind() == outrider.Postgres && c.Class.IsTime() && !coarseTime.MatchString(c.Type) {
		avoid = "run: " + sqldb.SetClockDefault(t.Quoted, t.Quote(c.Name), c.Default)
	}
	return avoid + "; or accept the ties with " + orderLine(append(slices.Clip(order), t.ID)...)
}

func orderLine(columns ...string) string { return "order: [" + strings.Join(columns, ", ") + "]" }

// findCollated fills Times.collated with the text columns whose collation would reorder the events
// of a key. It asks the server how each compares two constants, and reads no rows.
//
// MySQL cannot read a part of an order from an index, so there the ID counts only if order names it for
// another reason than to accept ties. Otherwise each claim would sort the backlog by IDs that are random.
func (s *Times) findCollated(ctx context.Context, db *sqldb.DB) error {
	t, names := s.table, s.table.Order
	if !t.ordersKeys() {
		return nil
	}
	if last := len(names) - 1; t.Kind() != outrider.MySQL {
		names = append(slices.Clip(names), t.ID)
	} else if last > 0 && names[last] == t.ID && t.allTie(names[:last]) {
		names = names[:last]
	}
	for _, name := range names {
		if c := t.Columns[name]; c.Class != sqldb.Text || len(c.EnumValues) > 0 || c.IsJSON() || s.loose[name] {
			continue
		}
		collated := true // SQLite does not pass a collation through a function, but its default one matches the same indexes
		if t.Kind() != outrider.SQLite {
			err := db.Row(ctx, []any{&collated}, `select coalesce((select `+t.Quote(name)+` from `+t.Quoted+` limit 0), 'a') < 'B'`)
			if err != nil {
				return fmt.Errorf("rowstore: table %s: read the collation of %s: %w", t.Name, name, db.Explain(err))
			}
		}
		s.collated[name] = collated
	}
	return nil
}

// Collated reports whether queries sort a column as bytes, which its own indexes may not support.
func (s *Times) Collated(name string) bool { return s.collated[name] }
