package opsdb

import "context"

// JobNames returns the cleanup jobs that have been run or paused, sorted.
func (d *DB) JobNames(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	rows, err := d.db.QueryContext(ctx, `select job from outbox_cleanup_jobs order by job`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var names []string
	for rows.Next() {
		var name string
		if err := rows.Scan(&name); err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, rows.Err()
}
