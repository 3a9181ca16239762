package opsdb

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider"
)

// PauseRow is a paused destination.
type PauseRow struct {
	Destination, By, Reason string
	At                      time.Time
}

// countPauseTables avoids a failing query, which the server would log on each poll.
var countPauseTables = map[outrider.Dialect]string{
	outrider.Postgres: `select count(to_regclass('outbox_pauses'))`,
	outrider.MySQL:    `select count(*) from information_schema.tables where table_schema = database() and table_name = 'outbox_pauses'`,
	outrider.SQLite:   `select count(*) from sqlite_schema where name = 'outbox_pauses'`,
}

// Pauses lists the paused destinations of a table. Without the ops tables there are none.
func (d *DB) Pauses(ctx context.Context, table string) ([]PauseRow, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var tables int
	if err := d.db.QueryRowContext(ctx, countPauseTables[d.dialect]).Scan(&tables); err != nil || tables == 0 {
		return nil, err
	}
	rows, err := d.db.QueryContext(ctx, d.render(`select destination, paused_by, reason, paused_at
		from outbox_pauses where table_name = ? order by destination`), table)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var pauses []PauseRow
	for rows.Next() {
		var p PauseRow
		if err := rows.Scan(&p.Destination, &p.By, &p.Reason, micros{&p.At}); err != nil {
			return nil, err
		}
		pauses = append(pauses, p)
	}
	return pauses, rows.Err()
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
