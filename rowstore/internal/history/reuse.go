package history

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Reuse detects that row IDs have started again, as after TRUNCATE, which would repeat the event
// IDs that derive from them. The new IDs must pass those of the first rows that were delivered, so
// these rows are remembered and compared with each claim. See rowstore/README.md.
type Reuse struct {
	o       *state.Outbox
	records *Records
	first   firstRowsStore

	reportedUnsent, reportedBackward atomic.Bool
}

// NewReuse returns the detector for a table.
func NewReuse(o *state.Outbox, records *Records) *Reuse {
	zone := o.Zone
	if z := o.TimestampZone; z != nil && slices.Contains(z.Columns, o.CreatedAt) {
		zone = "timestamp " + z.Zone
	}
	format := uint64(mapping.HashText(fmt.Sprintln(o.Fingerprint.Stored, o.CreatedAt, zone, o.Unit)))
	return &Reuse{o: o, records: records, first: firstRowsStore{source: "first rows of " + o.Source, format: format}}
}

// identity returns a row's ID and a hash that distinguishes it from another row with that ID. ok is
// false if the event ID does not depend on the row ID.
func (u *Reuse) identity(r *mapping.Row) (id, hash int64, ok bool) {
	o := u.o
	if o.IDColumn.Class != sqldb.Integer || r.StoredID != "" && o.EventID != o.ID {
		return 0, 0, false
	}
	id, ok = o.Keys.ID(r.Key).(int64)
	if hash = r.Fingerprint; o.HasFixedCreationTime() {
		hash ^= r.Record.CreatedAt.UnixMicro()
	}
	return id, hash, ok
}

// stamped reports whether event IDs differ for rows that share a row ID, but not their creation time or content.
func (u *Reuse) stamped(number int64) bool { return u.o.DerivesStampedIDs() && rowid.IsStamped(number) }

// Remember adds delivered rows to the list of first rows until it is full. If that fails, later
// rows take their place.
func (u *Reuse) Remember(ctx context.Context, rows []*state.Row) {
	identity := u.identity
	if u.hiddenByDoneTable() {
		identity = u.storedIdentity
	}
	i := slices.IndexFunc(rows, func(r *state.Row) bool { _, _, ok := identity(&r.Row); return ok })
	if i < 0 {
		return
	}
	number := rows[i].Number
	known, _ := u.first.cached(number)
	if len(known) >= maxFirstRows {
		return
	}
	err := u.o.DB.Write(ctx, func(t *state.Tx) (err error) {
		if current, err := u.lockNumber(t); err != nil || current != number {
			return err
		}
		if known, err = u.first.load(t, number); err != nil {
			return err
		}
		for _, r := range rows {
			id, hash, ok := identity(&r.Row)
			if _, listed := known[id]; ok && r.Number == number && (listed || len(known) < maxFirstRows) {
				known[id] = hash
			}
		}
		return u.first.save(t, number, known)
	})
	if err != nil {
		u.o.Log.Warn("cannot record the first delivered rows, which reveal reused row IDs", "table", u.o.Name, "error", err)
		return
	}
	u.first.cache(number, known)
}

func (u *Reuse) lockNumber(t *state.Tx) (number int64, err error) {
	err = t.Row([]any{&number}, `select number from {sources} where source = ?`+t.ForUpdate(), u.o.Source)
	return number, err
}

// Runner runs a function in a new or an existing transaction.
type Runner func(func(*state.Tx) error) error

// ErrRenumbered tells the caller to read its rows and their delivery state again.
var ErrRenumbered = errors.New("the row IDs have started again")

// Check returns ErrRenumbered if rows that are about to be sent show that the IDs have started again.
func (u *Reuse) Check(rows map[mapping.SortKey]*state.Row, read, write Runner) error {
	var known firstRows
	var differing []*state.Row
	for _, r := range rows {
		id, hash, ok := u.identity(&r.Row)
		if !ok {
			continue
		}
		if known == nil {
			var current bool
			if known, current = u.first.cached(r.Number); !current {
				if err := read(func(t *state.Tx) (err error) { known, err = u.first.load(t, r.Number); return err }); err != nil {
					return err
				}
				u.first.cache(r.Number, known)
			}
		}
		if earlier, listed := known[id]; listed && earlier != hash {
			differing = append(differing, r)
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return u.resolve(differing, known, write)
}

// resolve replaces the outbox's number if the rows that differ from the first rows show a restart.
func (u *Reuse) resolve(differing []*state.Row, known firstRows, write Runner) error {
	o, row, old := u.o, differing[0].Record.Row, differing[0].Number
	var number int64
	var replaced bool
	err := write(func(t *state.Tx) (err error) {
		if number, err = u.lockNumber(t); err != nil || number != old {
			return err
		}
		if restarted, err := u.restarted(t, differing, known); err != nil || !restarted || o.EventID == o.ID {
			return err
		}
		number, replaced = rowid.NewNumber(rowid.IsStamped(old)), true
		_, err = t.Exec(`update {sources} set number = ? where source = ?`, number, o.Source)
		return err
	})
	if err != nil {
		return fmt.Errorf("check for reused row IDs: %w", err)
	}
	if number == old && o.EventID != o.ID && u.records.tracksContent() && u.records.log.HasFingerprints() {
		return nil // Requeues gives the row a new event ID, or reports it
	}
	if number == old && u.stamped(old) {
		if o.HasFixedCreationTime() {
			o.Log.Warn("row ID was delivered earlier with other content; unless the row has a new creation time, a consumer that drops duplicates drops this event",
				"table", o.Name, "row", row, "hint", "insert a new row for a new event")
		}
		return nil
	}
	if number == old {
		o.Log.Warn("row ID was delivered earlier with other content and has the same event ID, so a consumer that drops duplicates drops this event",
			"table", o.Name, "row", row, "hint", "if the row IDs have started again, see docs/reference/mappings.md#truncate-the-table")
		return nil
	}
	o.Log.Warn("row IDs have started again; event IDs now come from a new range", "table", o.Name, "row", row)
	if replaced && u.records.Kept() {
		for _, deleteAll := range []func(*state.Tx) error{o.States.DeleteAll, o.Flags.DeleteAll, u.records.deleteAll} {
			if err := write(deleteAll); err != nil {
				o.Log.Error("cannot remove the delivery state of the earlier rows, so new rows inherit it", "table", o.Name, "error", err,
					"hint", "follow the procedure for truncation in docs/reference/mappings.md#truncate-the-table without truncating again")
			}
		}
	}
	return ErrRenumbered
}

// restarted reports whether only a restart of the row IDs explains some rows that differ from the
// first rows. An unchanged pending row is no evidence against it unless an operator made it pending,
// because a new event can have the same content.
func (u *Reuse) restarted(t *state.Tx, differing []*state.Row, known firstRows) (bool, error) {
	o := u.o
	present, err := o.Fingerprint.Read(t, known.ids(), `1 = 1`, nil, ``)
	if err != nil {
		return false, err
	}
	var unchanged []mapping.SortKey
	for _, r := range present {
		if id, hash, ok := u.identity(r); ok && known[id] == hash {
			unchanged = append(unchanged, r.Key)
		}
	}
	flags, err := o.Flags.Read(t, append(state.KeysOf(differing), unchanged...))
	if err != nil {
		return false, err
	}
	updated, err := u.updated(t, differing)
	byOperator := func(key mapping.SortKey) bool { return flags[key].ByOperator }
	var unexplained []int64
	for _, r := range differing {
		if id, _, _ := u.identity(&r.Row); !byOperator(r.Key) && !updated[r.Key] {
			unexplained = append(unexplained, id)
		}
	}
	if err != nil || len(unexplained) == 0 || slices.ContainsFunc(unchanged, byOperator) {
		return false, err
	}
	finished := `case when ` + o.Where.Unfinished + ` then 0 else 1 end = 1`
	if remaining, err := o.Keys.Filter(t, unchanged, finished, ``); err != nil || len(remaining) > 0 {
		return false, err
	}
	later, err := u.anyAbove(t, slices.Min(unexplained), finished)
	return !later, err
}

// updated returns those of some rows that were delivered with their current creation time and event
// ID. The application has updated such a row, whereas a new row would have another creation time.
func (u *Reuse) updated(t *state.Tx, rows []*state.Row) (map[mapping.SortKey]bool, error) {
	updated := map[mapping.SortKey]bool{}
	if !u.records.tracksContent() || !u.o.HasFixedCreationTime() {
		return updated, nil
	}
	finishes, err := u.records.finishes(t.Ctx, override.SQL(t.Conn), rows)
	for i, list := range finishes {
		r := rows[i]
		updated[r.Key] = !r.Record.CreatedAt.IsZero() && slices.ContainsFunc(list, func(f deliverylog.Finish) bool {
			return f.SameCreation && f.Fingerprint != nil && f.Fingerprint.EventID == fingerprintOf(r).EventID
		})
	}
	return updated, err
}

// anyAbove reports whether a row with a higher ID satisfies a condition.
func (u *Reuse) anyAbove(t *state.Tx, id int64, where string) (found bool, err error) {
	err = t.Row([]any{&found}, `select exists (select 1 from `+u.o.ByID+` where `+t.Quote(u.o.ID)+` > cast(? as `+t.Bigint()+`) and `+where+`)`, id)
	return found, err
}

// ReportBackward warns once if a claimed row and all other rows have lower IDs than the first rows.
// That does not prove a restart: the row can be an old one, and the others can have been deleted.
func (u *Reuse) ReportBackward(ctx context.Context, r *state.Row) error {
	o := u.o
	id, _, ok := u.identity(&r.Row)
	known, _ := u.first.cached(r.Number)
	if !ok || !o.Fingerprint.Tracked || u.stamped(r.Number) || len(known) == 0 || r.State != nil || u.reportedBackward.Load() {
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
				"hint", "if the table was truncated, follow the procedure in docs/reference/mappings.md#truncate-the-table without truncating again")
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
				Fix: "if the table was truncated, follow the procedure in docs/reference/mappings.md#truncate-the-table without truncating again",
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
