package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/store"
)

// A flag tells a claim that a row needs a second check. Flags are stored in {exceptions} under a
// source of their own, because every relay can read that table. See docs/internals/row-store.md.
const (
	flagOverridden = "OVERRIDDEN" // the row has an override
	flagRestored   = "RESTORED"   // the row can be FAILED although it has just become pending
	flagChanged    = "CHANGED"    // the row changed during a delivery; in any flag, attempts counts these changes
	flagReplayed   = "REPLAYED"   // an operator replayed the row; in any flag, last_failed is the time of that
)

// onlyDestination is the destination in outbox_overrides. It is not the name, which can be changed.
const onlyDestination = ""

func (e *events) flagSource() string { return "flags of " + e.source }

func (e *events) overrides() override.Table {
	return override.Table{Dialect: e.kind, Source: e.source}
}

// lastFlag is the expression for the highest flagged place. A claim selects it with its rows,
// so it sees the same snapshot and needs no further query for newer rows.
func (e *events) lastFlag() string {
	from := ` from {exceptions} flags where flags.source = ` + e.text(e.flagSource())
	if e.kind == outrider.Postgres { // no max(bytea) before version 18
		return `(select flags.row_id` + from + ` order by 1 desc limit 1)`
	}
	return `(select max(flags.row_id)` + from + `)`
}

// putFlags flags rows. A flag holds the stored event ID, in case the row ID is reused.
func (e *events) putFlags(t *tx, flag string, rows []*row) error {
	if len(rows) == 0 {
		return nil
	}
	var args []any
	for _, r := range rows {
		args = append(args, e.flagSource(), []byte(r.at), []byte(r.storedID), flag, 0, 0, 0)
	}
	replaced := []string{`state`, `event_key`}
	if flag == flagRestored { // any existing flag has the same effect
		replaced = []string{`live`}
	}
	_, err := t.exec(`insert into {exceptions} (source, row_id, event_key, state, lane, live, holds) values `+
		marks(len(rows), len(args)/len(rows))+t.upsert(`source, row_id`, replaced...), args...)
	return err
}

// putOverrides stores the overrides, which are indexed by row ID, of some changed rows.
func (e *events) putOverrides(t *tx, ids []place, overrides map[string]store.Override) error {
	if len(overrides) == 0 {
		return nil
	}
	locked, err := e.lockStates(t, ids)
	if err != nil {
		return err
	}
	var rows []*row
	for _, r := range locked {
		if _, ok := overrides[r.rec.Row]; ok {
			rows = append(rows, &r.row)
		}
	}
	if err := e.overrides().Put(t.ctx, override.SQL(t.tx), onlyDestination, e.rowTexts(placesOfRows(rows)), overrides); err != nil {
		return err
	}
	return e.putFlags(t, flagOverridden, rows)
}

// checkFlagged applies overrides to the rows that a claim has read, and removes those that were
// restored since it read the exceptions.
func (s *Store) checkFlagged(ctx context.Context, rows map[place]*row, lastFlag place) error {
	if lastFlag == "" {
		return nil
	}
	e := s.events
	older := slices.DeleteFunc(slices.Collect(maps.Values(rows)), func(r *row) bool { return r.at > lastFlag })
	return s.reading(ctx, func(t *tx) error {
		if err := e.applyOverrides(t, older...); err != nil || e.says(e.failedWord()) {
			return err
		}
		xs, err := readExceptions(t, e.source, placesOfRows(older), ``)
		maps.DeleteFunc(rows, func(id place, _ *row) bool { return xs[id] != nil && xs[id].state == failed })
		return err
	})
}

// applyOverrides applies the flags of rows to their records. A row whose override cannot be read
// becomes unreadable.
func (e *events) applyOverrides(t *tx, rows ...*row) error {
	flags, err := readExceptions(t, e.flagSource(), placesOfRows(rows), ``)
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *row) bool {
		f := flags[r.at]
		if f == nil || f.key != r.storedID {
			return true
		}
		r.revise(f.attempts)
		r.confirmed = f.starts
		return f.state != flagOverridden
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	set, err := e.loadOverrides(t, e.rowTexts(placesOfRows(rows)))
	if err != nil {
		return err
	}
	for _, r := range rows {
		if err := set.Apply(&r.rec); err != nil {
			r.unreadable = err
		}
		if r.rec.Payload != nil {
			r.large, r.size = false, r.rec.Size()
		}
	}
	return nil
}

func (e *events) loadOverrides(t *tx, rows []string) (override.Set, error) {
	err := checkOverridesVisible(t)
	if errors.Is(err, override.ErrUnreadable) {
		set := override.Set{}
		for _, id := range rows {
			set[id] = nil
		}
		return set, nil
	}
	if err != nil {
		return nil, err
	}
	return e.overrides().Load(t.ctx, override.SQL(t.tx), onlyDestination, rows)
}

// checkOverridesVisible returns override.ErrUnreadable if MySQL hides the table from the user.
func checkOverridesVisible(t *tx) error {
	if t.kind != outrider.MySQL {
		return nil
	}
	err := t.rows(func(*sql.Rows) error { return nil }, `select 1 from outbox_overrides limit 0`)
	switch {
	case err != nil && strings.Contains(err.Error(), mysqlNoSuchTable):
		err = nil
	case err != nil && strings.Contains(err.Error(), mysqlTableDenied):
		err = override.ErrUnreadable
	}
	return err
}

// deleteOverrides removes the flags and overrides of at most store.MaxRows rows.
func (e *events) deleteOverrides(t *tx, ids []place) error {
	flags, err := readExceptions(t, e.flagSource(), ids, ``)
	if err != nil || len(flags) == 0 {
		return err
	}
	ids = slices.Sorted(maps.Keys(flags))
	in, args := e.rowIDs(ids)
	if _, err := t.exec(`delete from {exceptions} where source = ? and `+in, append([]any{e.flagSource()}, args...)...); err != nil {
		return err
	}
	if ids = slices.DeleteFunc(ids, func(id place) bool { return flags[id].state != flagOverridden }); len(ids) == 0 {
		return nil
	}
	if err := checkOverridesVisible(t); err != nil {
		return err
	}
	return e.overrides().Delete(t.ctx, override.SQL(t.tx), e.rowTexts(ids))
}

// sweepOverrides removes the overrides of rows that a delivery or the application has deleted.
// Each call continues where the previous one ended.
func (s *Store) sweepOverrides(ctx context.Context) error {
	e := s.events
	var ids []place
	err := s.aside.reading(ctx, func(t *tx) (err error) {
		ids, err = readPlaces(t, `select row_id from {exceptions} where source = ? and row_id > ? order by row_id limit ?`, e.flagSource(), []byte(s.swept), maintainStep)
		return err
	})
	if s.swept = ""; err != nil || len(ids) == 0 {
		return err
	}
	if len(ids) == maintainStep {
		s.swept = ids[len(ids)-1]
	}
	return s.aside.write(ctx, func(t *tx) error {
		// The lock keeps Reinsert from committing a row between the check and the deletion.
		flags, err := readExceptions(t, e.flagSource(), ids, t.skip)
		if err != nil {
			return err
		}
		present, err := e.among(t, ids, `1 = 1`)
		if err != nil {
			return err
		}
		return e.deleteOverrides(t, without(slices.Collect(maps.Keys(flags)), present))
	})
}
