package opsdb

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// PauseRow is a paused destination.
type PauseRow struct {
	Destination, By, Reason string
}

// InsertPause pauses a destination. It returns false if it was already paused.
func (d *DB) InsertPause(ctx context.Context, tx outrider.Execer, table string, p PauseRow) (bool, error) {
	const into = ` into outbox_pauses (table_name, destination, paused_by, reason, paused_at) values (?, ?, ?, ?, {now})`
	query := `insert` + into + ` on conflict do nothing`
	if d.dialect == outrider.MySQL {
		query = `insert ignore` + into
	}
	n, err := d.exec(ctx, tx, query, table, p.Destination, storable(p.By, MaxName), storable(p.Reason, maxText))
	return n > 0, err
}

// DeletePause resumes a destination. It returns false if it was not paused.
func (d *DB) DeletePause(ctx context.Context, tx outrider.Execer, table, destination string) (bool, error) {
	n, err := d.exec(ctx, tx, `delete from outbox_pauses where table_name = ? and destination = ?`, table, destination)
	return n > 0, err
}
