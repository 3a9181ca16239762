package myorder

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// ignored is the destination of a column that is not needed.
type ignored struct{}

func (ignored) Scan(any) error { return nil }

// scanNamed scans some columns by name, because servers add their own to the output of SHOW.
func scanNamed(r *sql.Rows, wanted map[string]any) error {
	columns, err := r.Columns()
	if err != nil {
		return err
	}
	dest := slices.Repeat([]any{ignored{}}, len(columns))
	for name, value := range wanted {
		i := slices.IndexFunc(columns, func(column string) bool { return strings.EqualFold(column, name) })
		if i < 0 {
			return fmt.Errorf("the server returned no column %s, only %s", name, strings.Join(columns, ", "))
		}
		dest[i] = value
	}
	return r.Scan(dest...)
}
