package opsdb

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
)

// The bounds of an archive are a second row of outbox_archive_records. Its table_name has
// boundsPrefix, and its name is in boundsFormat. Columns would require a migration, after
// which earlier releases refuse to clean up.
const (
	boundsPrefix = "bounds:"
	boundsFormat = "%s %d %d %d %d %d %d"
)

func formatBounds(name string, b filter.Bounds) string {
	return fmt.Sprintf(boundsFormat, name, b.Created.Min, b.Created.Max, b.Rows.Min, b.Rows.Max, b.IDs.Min, b.IDs.Max)
}

func decodeBounds(row string) (name string, b filter.Bounds, ok bool) {
	_, err := fmt.Sscanf(row, boundsFormat, &name, &b.Created.Min, &b.Created.Max, &b.Rows.Min, &b.Rows.Max, &b.IDs.Min, &b.IDs.Max)
	return name, b, err == nil
}

func encodeBounds(bounds map[string]filter.Bounds) (rows []string) {
	for name, b := range bounds {
		rows = append(rows, formatBounds(name, b))
	}
	return rows
}

// Bounds returns the recorded bounds of a table's archives, by name.
func (d Archives) Bounds(ctx context.Context, table string) (map[string]filter.Bounds, error) {
	rows, err := d.List(ctx, boundsPrefix+table)
	bounds := make(map[string]filter.Bounds, len(rows))
	for _, row := range rows {
		if name, b, ok := decodeBounds(row.Name); ok {
			bounds[name] = b
		}
	}
	return bounds, err
}

// AddBounds records the bounds of 1 to 1,000 archives.
func (d Archives) AddBounds(ctx context.Context, tx outrider.Execer, table string, bounds map[string]filter.Bounds) error {
	var args []any
	for _, row := range encodeBounds(bounds) {
		args = append(args, boundsPrefix+table, row)
	}
	values := strings.Repeat(`, (?, ?, 0, {now})`, len(bounds))[1:]
	_, err := d.exec(ctx, tx, `insert into outbox_archive_records (table_name, name, events, archived_at) values`+values, args...)
	return err
}

// DeleteBounds removes at most 1,000 results of Bounds.
func (d Archives) DeleteBounds(ctx context.Context, tx outrider.Execer, table string, bounds map[string]filter.Bounds) error {
	return d.Delete(ctx, tx, boundsPrefix+table, encodeBounds(bounds))
}
