package opsdb

import (
	"context"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
)

// A removal is a row of outbox_archive_records like that of an archive's bounds, but with removedPrefix.
const removedPrefix = "removed:"

// Removal describes events that are neither in the table nor in an archive.
type Removal struct {
	// Name and ArchivedAt are those of the removed archive. ArchivedAt is zero for events that had none.
	Name       string
	ArchivedAt time.Time
	Bounds     filter.Bounds
}

// Removals returns the recorded removals of a table, by name.
func (d Archives) Removals(ctx context.Context, table string) (removals []Removal, _ error) {
	rows, err := d.List(ctx, removedPrefix+table)
	for _, row := range rows {
		if name, bounds, ok := decodeBounds(row.Name); ok {
			removals = append(removals, Removal{name, row.ArchivedAt, bounds})
		}
	}
	return removals, err
}

// AddRemovals records 1 to 1,000 removals. It replaces those that another process has just recorded.
func (d Archives) AddRemovals(ctx context.Context, tx outrider.Execer, table string, removals ...Removal) error {
	if err := d.DeleteRemovals(ctx, tx, table, removals...); err != nil {
		return err
	}
	var args []any
	for _, r := range removals {
		args = append(args, removedPrefix+table, r.key(), microsOrZero(r.ArchivedAt))
	}
	values := strings.Repeat(`, (?, ?, 0, ?)`, len(removals))[1:]
	_, err := d.exec(ctx, tx, `insert into outbox_archive_records (table_name, name, events, archived_at) values`+values, args...)
	return err
}

// DeleteRemovals deletes at most 1,000 results of Removals.
func (d Archives) DeleteRemovals(ctx context.Context, tx outrider.Execer, table string, removals ...Removal) error {
	keys := make([]string, len(removals))
	for i, r := range removals {
		keys[i] = r.key()
	}
	return d.Delete(ctx, tx, removedPrefix+table, keys)
}

func (r Removal) key() string { return storable(formatBounds(r.Name, r.Bounds), MaxName) }
