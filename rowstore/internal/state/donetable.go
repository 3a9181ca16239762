package state

import (
	"context"
	"database/sql"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// DoneTable lists the delivered rows of a table that the relay does not change (delivered: note).
type DoneTable struct {
	m     *mapping.Mapping
	swept string // the last entry that Sweep checked
}

// entryID returns a row's ID as mapping.Keys.DoneID computes it.
func (d *DoneTable) entryID(key mapping.SortKey) string {
	id := d.m.Keys.ID(key)
	if b, ok := id.([]byte); ok {
		return hex.EncodeToString(b)
	}
	return rowid.Format(id)
}

// Where returns the condition for the entries of some rows.
func (d *DoneTable) Where(keys []mapping.SortKey) (string, []any) {
	ids := make([]any, len(keys))
	for i, key := range keys {
		ids[i] = d.entryID(key)
	}
	return d.whereIDs(ids)
}

func (d *DoneTable) whereIDs(ids []any) (string, []any) {
	in, args := d.m.InList(`row_id`, `text`, ids)
	return `source = ? and ` + in, append([]any{d.m.Source}, args...)
}

// add records rows with the creation stamp that was read, because new rows may have their IDs by now.
func (d *DoneTable) add(t *Tx, rows []*Row) error {
	for chunk := range slices.Chunk(rows, 1000) {
		var args []any
		for _, r := range chunk {
			args = append(args, d.m.Source, d.entryID(r.Key), r.Version)
		}
		values := strings.Repeat(`, (?, ?, `+t.Now()+`, ?)`, len(chunk))[2:]
		if _, err := t.Exec(`insert into {done} (source, row_id, done_at, made_at) values `+values+t.Upsert(`source, row_id`, `done_at`, `made_at`), args...); err != nil {
			return err
		}
	}
	return nil
}

// excludeAll records all existing rows as excluded.
func (d *DoneTable) excludeAll(t *Tx) error {
	m := d.m
	_, err := t.Exec(`insert into {done} (source, row_id, done_at, made_at) select ?, `+m.Keys.DoneID()+`, `+mapping.ExcludedAt+`, `+m.Times.CreationStamp("")+
		` from `+m.Quoted+` where `+m.Where.Open+t.Upsert(`source, row_id`, `done_at`, `made_at`), m.Source)
	return err
}

// Sweep removes entries whose rows were deleted. Each call checks up to ten batches, starting where
// the previous call ended. Calls must not overlap.
func (d *DoneTable) Sweep(ctx context.Context, db *DB) error {
	if d.m.Delivered != mapping.ByNote {
		return nil
	}
	for range 10 {
		var entries []string
		var ids []any
		err := db.Rows(ctx, func(r *sql.Rows) error {
			var entry string
			err := r.Scan(&entry)
			if id, ok := d.m.Keys.ParseID(entry); ok {
				entries, ids = append(entries, entry), append(ids, id)
			}
			return err
		}, `select row_id from {done} where source = ? and row_id > ? order by row_id limit ?`, d.m.Source, d.swept, MaintenanceBatch)
		if err != nil || len(entries) == 0 {
			d.swept = ""
			return err
		}
		d.swept = entries[len(entries)-1]
		if err := db.Write(ctx, func(t *Tx) error { return d.deleteMissing(t, entries, ids) }); err != nil {
			return err
		}
	}
	return nil
}

// deleteMissing deletes those of some entries whose rows, which have the given IDs, do not exist.
func (d *DoneTable) deleteMissing(t *Tx, entries []string, ids []any) error {
	in, args := d.m.Keys.InIDs(ids)
	exists := map[string]bool{}
	err := t.Rows(func(r *sql.Rows) error {
		var entry string
		err := r.Scan(&entry)
		exists[entry] = true
		return err
	}, `select `+d.m.Keys.DoneID()+` from `+d.m.ByID+` where `+in, args...)
	var missing []any
	for _, entry := range entries {
		if !exists[entry] {
			missing = append(missing, entry)
		}
	}
	if err != nil || len(missing) == 0 {
		return err
	}
	where, args := d.whereIDs(missing)
	_, err = t.Exec(`delete from {done} where `+where, args...)
	return err
}
