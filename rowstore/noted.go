package rowstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// unnoted is the condition that nobody has noted that a row was delivered. An id may come
// again, with another row, when the first one was deleted: the time of its creation tells.
func (e *events) unnoted() string {
	return `not exists (select 1 from {done} d where d.source = ` + e.text(e.source) + ` and d.row_id = ` + e.idAsText() + ` and d.made_at = ` + e.made1(e.table+`.`) + `)`
}

// made1 is when a row was created, in whatever zone: it is only compared with itself. of is the
// table and a dot, where other tables are beside it.
func (e *events) made1(of string) string {
	if e.CreatedAt == "" || e.columns[e.CreatedAt].Touched {
		return `0`
	}
	utc := *e
	utc.zone = zone{utc: true, name: e.text("UTC")}
	return `coalesce(` + utc.microsOf(e.columns[e.CreatedAt], of+e.col(e.CreatedAt)) + `, 0)`
}

// noteRows notes that rows were delivered, as they were read: by now others may have their ids.
func (e *events) noteRows(t *tx, rows []*row) error {
	for chunk := range slices.Chunk(rows, 1000) {
		var args []any
		for _, r := range chunk {
			id := idText(e.idOf(r.at))
			if b, ok := e.idOf(r.at).([]byte); ok {
				id = hex.EncodeToString(b)
			}
			args = append(args, e.source, id, r.version)
		}
		values := strings.Repeat(`, (?, ?, `+e.now+`, ?)`, len(chunk))[2:]
		if _, err := t.exec(`insert into {done} (source, row_id, done_at, made_at) values `+values+t.upsert(`source, row_id`, `done_at`, `made_at`), args...); err != nil {
			return err
		}
	}
	return nil
}

// noteIDs is the condition for some rows of {done}.
func (e *events) noteIDs(ids []place) (string, []any) {
	notes := make([]any, len(ids))
	for i, id := range ids {
		notes[i] = idText(e.idOf(id))
		if b, ok := e.idOf(id).([]byte); ok {
			notes[i] = hex.EncodeToString(b)
		}
	}
	return e.list(`row_id`, `text`, notes)
}

// noteAll records all existing rows as excluded.
func (e *events) noteAll(t *tx) error {
	_, err := t.exec(`insert into {done} (source, row_id, done_at, made_at) select ?, `+e.idAsText()+`, `+excludedAt+`, `+e.made1("")+` from `+e.table+` where `+e.open+
		t.upsert(`source, row_id`, `done_at`, `made_at`), e.source)
	return err
}

// notesMost is how many lots of notes are looked at in one turn of maintenance.
const notesMost = 10

// forgetNotes forgets that rows were delivered which are gone. Each turn goes on where the
// last one has ended.
func (s *Store) forgetNotes(ctx context.Context) error {
	e := s.events
	if e.Delivered != byNote {
		return nil
	}
	for range notesMost {
		var notes []string
		var ids []any
		err := s.aside.rows(ctx, func(r *sql.Rows) error {
			var note string
			err := r.Scan(&note)
			if id, ok := e.parseID(note); ok {
				notes, ids = append(notes, note), append(ids, id)
			}
			return err
		}, `select row_id from {done} where source = ? and row_id > ? order by row_id limit ?`, e.source, s.noted, maintainStep)
		if err != nil || len(notes) == 0 {
			s.noted = ""
			return err
		}
		s.noted = notes[len(notes)-1]
		err = s.aside.write(ctx, func(t *tx) error {
			in, args := e.ids(ids)
			there := map[string]bool{}
			err := t.rows(func(r *sql.Rows) error {
				var note string
				err := r.Scan(&note)
				there[note] = true
				return err
			}, `select `+e.idAsText()+` from `+e.byID+` where `+in, args...)
			gone := slices.DeleteFunc(slices.Clone(notes), func(note string) bool { return there[note] })
			if err != nil || len(gone) == 0 {
				return err
			}
			list := make([]any, len(gone))
			for i, note := range gone {
				list[i] = note
			}
			in, args = e.list(`row_id`, `text`, list)
			_, err = t.exec(`delete from {done} where source = ? and `+in, slices.Concat([]any{e.source}, args)...)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// checkAgain refuses what SQLite does with ids of rows that were deleted: it gives them to new
// ones, unless the column says AUTOINCREMENT, and with them the events' ids that are made of them.
func (e *events) checkAgain(ctx context.Context, d *db) error {
	deletes, notes := e.Delivered == byDelete && e.EventID == "", e.Delivered == byNote // whose times may be of one second
	if d.kind != outrider.SQLite || e.id.Type != "integer" || !e.id.Key || !deletes && !notes {
		return nil
	}
	var grows bool
	_, name := CutName(e.Name)
	err := d.row(ctx, []any{&grows}, `select coalesce((select sql like '%autoincrement%' from sqlite_master where name = ? collate nocase), 0)`, name)
	if err != nil || grows {
		return err
	}
	what := "map event_id, or "
	if notes {
		what = ""
	}
	return outrider.WithHint(fmt.Errorf("rowstore: table %s: id: SQLite can reuse the %s of a deleted row, so a new event could be mistaken for a duplicate", e.Name, e.ID),
		what+"declare the column integer primary key autoincrement")
}
