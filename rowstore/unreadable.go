package rowstore

import (
	"database/sql"
	"fmt"
	"slices"
)

// scanReadable scans a row again after Scan failed with cause. Numbers and times that cannot
// be converted are read as zero, and unreadable names such a column. If another column is at
// fault, err is cause.
func (c *reader) scanReadable(rows *sql.Rows, cause error) (unreadable, err error) {
	c.created, c.available, c.next, c.version, c.attempts = sql.NullInt64{}, sql.NullInt64{}, sql.NullInt64{}, 0, 0
	names := map[any]string{&c.created: c.CreatedAt, &c.available: c.AvailableAt, &c.next: c.NextAttempt, &c.version: c.Version, &c.attempts: c.Attempts}
	for i, dest := range c.dest {
		one := slices.Repeat([]any{new(any)}, len(c.dest))
		one[i] = dest
		if rows.Scan(one...) == nil {
			continue
		}
		name, ok := names[dest]
		if !ok {
			return nil, cause
		}
		if n, ok := dest.(*sql.NullInt64); ok {
			n.Valid = false
		}
		unreadable = fmt.Errorf("column %s does not contain a 64-bit integer", name)
	}
	return unreadable, nil
}
