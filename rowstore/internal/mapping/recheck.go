package mapping

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Changes are the differences between a table and the columns for which its mapping was compiled.
type Changes struct {
	// Mismatch is the reason why Compile would now refuse the mapping, or nil.
	Mismatch error
	// Retyped describes the mapped columns that now have another class of type.
	Retyped []string
	// Misread means that one of them has changed from or to bytes, so its values would be sent in the wrong form.
	Misread bool
}

// Recheck reads the columns of the table again.
func (t *Table) Recheck(ctx context.Context, db *sqldb.DB) (c Changes, err error) {
	now, err := newTable(ctx, db, t.Spec)
	if err != nil {
		return c, err
	}
	if now.sql, c.Mismatch = parseExpressions(now); c.Mismatch == nil {
		c.Mismatch = checker{now}.all()
	}
	read := t.RecordColumns()
	for _, name := range slices.Sorted(maps.Keys(t.Columns)) {
		before, after := t.Columns[name], now.Columns[name]
		if after != nil && before.Class != after.Class && (slices.Contains(read, name) || t.IsControlColumn(name)) {
			c.Retyped = append(c.Retyped, fmt.Sprintf("column %s has changed from %s to %s", name, before.Type, after.Type))
			c.Misread = c.Misread || before.Class == sqldb.Binary || after.Class == sqldb.Binary
		}
	}
	return c, nil
}
