package opsdb

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// Pauses has the paused destinations.
type Pauses struct{ *database }

// PauseRow is a paused destination.
type PauseRow struct {
	Destination, By, Reason string
}

// Insert pauses a destination. It returns false if it was already paused.
func (d Pauses) Insert(ctx context.Context, tx outrider.Execer, table string, p PauseRow) (bool, error) {
	const into = ` into outbox_pauses (table_name, destination, paused_by, reason, paused_at) values (?, ?, ?, ?, {now})`
	query := `insert` + into + ` on conflict do nothing`
	if d.dialect == outrider.MySQL {
		query = `insert ignore` + into
	}
	n, err := d.exec(ctx, tx, query, table, p.Destination, storable(p.By, MaxName), storable(p.Reason, maxText))
	return n > 0, err
}

// Delete resumes a destination. It returns false if it was not paused.
func (d Pauses) Delete(ctx context.Context, tx outrider.Execer, table, destination string) (bool, error) {
	n, err := d.exec(ctx, tx, `delete from outbox_pauses where table_name = ? and destination = ?`, table, destination)
	return n > 0, err
}
