package history

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// This file reports the restarts of row IDs that Reuse.Check cannot correct.

// ReportBackward warns once if a claimed row and all other rows have lower IDs than the first rows.
// That does not prove a restart: the row can be an old one, and the others can have been deleted.
func (u *Reuse) ReportBackward(ctx context.Context, r *state.Row) error {
	o := u.o
	id, _, ok := u.identity(&r.Row)
	known, _ := u.first.cached(r.Number)
	if !ok || !o.Fingerprint.Tracked || len(known) == 0 || r.State != nil || u.reportedBackward.Load() {
		return nil
	}
	lowest := slices.Min(slices.Collect(maps.Keys(known)))
	if id >= lowest {
		return nil
	}
	return o.DB.Read(ctx, func(t *state.Tx) error {
		if higher, err := u.anyAbove(t, lowest-1, `1 = 1`); err != nil || higher {
			return err
		}
		flags, err := o.Flags.Read(t, []mapping.SortKey{r.Key})
		if err == nil && len(flags) == 0 && !u.reportedBackward.Swap(true) {
			o.Log.Warn("row IDs appear to have gone backward; if they were restarted, new events have the event IDs of old ones",
				"table", o.Name, "row", id, "delivered_row", lowest,
				"hint", "if the table was truncated, follow the procedure in docs/guides/adopting.md without truncating again")
		}
		return err
	})
}

// hiddenByDoneTable reports that a row with a reused ID counts as delivered, and that only its event
// ID shows the difference. No claim reads such a row, so maintenance and doctor search for it.
func (u *Reuse) hiddenByDoneTable() bool {
	o := u.o
	return o.Delivered == mapping.ByNote && !o.HasFixedCreationTime() && o.IDColumn.Class == sqldb.Integer && o.EventID != "" && o.EventID != o.ID
}

// storedIdentity is like identity, for a table of which hiddenByDoneTable is true.
func (u *Reuse) storedIdentity(r *mapping.Row) (id, hash int64, ok bool) {
	if r.StoredID == "" {
		return u.identity(r)
	}
	id, ok = u.o.Keys.ID(r.Key).(int64)
	return id, mapping.HashText(r.StoredID), ok
}

// Diagnose reports one of the first rows that counts as delivered but has another event ID.
func (u *Reuse) Diagnose(ctx context.Context) (found []store.Finding, err error) {
	if !u.hiddenByDoneTable() {
		return nil, nil
	}
	o := u.o
	var known firstRows
	var rows map[string]*mapping.Row
	err = o.Background.Read(ctx, func(t *state.Tx) (err error) {
		var number int64
		if err := t.Row([]any{&number}, `select coalesce(max(number), 0) from {sources} where source = ?`, o.Source); err != nil {
			return err
		}
		if known, err = u.first.load(t, number); err != nil {
			return err
		}
		rows, err = o.Fingerprint.Read(t, known.ids(), `not (`+o.Where.Open+`)`, nil, ``)
		return err
	})
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		if id, hash, _ := u.storedIdentity(rows[name]); rows[name].StoredID != "" && known[id] != hash {
			return []store.Finding{{
				Code: "row-ids-reused",
				Message: fmt.Sprintf("row %s of table %s has another event ID than when it was delivered; "+
					"rows that reuse the ID of a delivered row count as delivered and are not sent", name, o.Name),
				Fix: "if the table was truncated, follow the procedure in docs/guides/adopting.md without truncating again",
			}}, err
		}
	}
	return nil, err
}

// ReportUnsent logs the finding of Diagnose when it appears.
func (u *Reuse) ReportUnsent(ctx context.Context) error {
	found, err := u.Diagnose(ctx)
	if err != nil {
		return err
	}
	if reported := u.reportedUnsent.Swap(len(found) > 0); len(found) > 0 && !reported {
		u.o.Log.Error("row IDs were reused, so events are not sent", "table", u.o.Name, "detail", found[0].Message, "hint", found[0].Fix)
	}
	return nil
}
