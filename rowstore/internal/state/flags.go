package state

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Values of flagRecord.reason.
const (
	flagOverridden = "OVERRIDDEN" // the row has an override
	FlagRestored   = "RESTORED"   // the row can be FAILED although it has just become pending
	flagChanged    = "CHANGED"    // the row changed during or after a delivery
	flagReplayed   = "REPLAYED"   // an operator replayed the row
)

// OnlyDestination is the destination in outbox_overrides and in delivery records. It is not the
// configured name, which can be changed.
const OnlyDestination = ""

// Flags mark the rows for which a claim needs a second query, such as those that an operator has
// edited. They are stored in {exceptions} under a source of their own, because every relay can read
// that table. See rowstore/README.md.
type Flags struct {
	m         *mapping.Mapping
	states    *DeliveryStates
	flags     *recordTable[*flagRecord]
	overrides override.Table
	swept     mapping.SortKey // the last flag that Sweep checked
}

func newFlags(m *mapping.Mapping, states *DeliveryStates) *Flags {
	return &Flags{m: m, states: states, flags: &recordTable[*flagRecord]{m, "flags of " + m.Source, decodeFlag},
		overrides: override.Table{Dialect: m.Kind(), Source: m.Source}}
}

// Last is the expression for the highest flagged sort key. A claim selects it with its rows, so it
// sees the same snapshot and needs no further query for newer rows.
func (f *Flags) Last() string {
	from := ` from {exceptions} flags where flags.source = ` + f.m.Literal(f.flags.source)
	if f.m.Kind() == outrider.Postgres { // no max(bytea) before version 18
		return `(select flags.row_id` + from + ` order by 1 desc limit 1)`
	}
	return `(select max(flags.row_id)` + from + `)`
}

// QueueLast reads the highest flagged sort key with the next round trip of the transaction. A query that locks
// rows cannot select it, because it can return rows that are newer than the snapshot of its subqueries.
func (f *Flags) QueueLast(t *Tx, key *[]byte) error {
	return t.Queue(func(r *sql.Rows) error { return r.Scan(key) }, `select `+f.Last())
}

// Put flags rows.
func (f *Flags) Put(t *Tx, reason string, rows []*Row) error {
	if reason == FlagRestored { // any existing flag has the same effect, and stays unchanged
		return f.flags.put(t, flagsOf(rows, reason, 0), `live`)
	}
	return f.flags.put(t, flagsOf(rows, reason, 0), columnReason, columnEventID)
}

func flagsOf(rows []*Row, reason string, replayedAt int64) (flags []*flagRecord) {
	for _, r := range rows {
		flags = append(flags, &flagRecord{key: r.Key, reason: reason, eventID: r.StoredID, replayedAt: replayedAt})
	}
	return flags
}

// PutReplays records that an operator made rows pending, so that their confirmations still apply
// and they are not mistaken for new rows with reused IDs. Their age counts from this time.
func (f *Flags) PutReplays(t *Tx, rows []*Row) error {
	if len(rows) == 0 {
		return nil
	}
	var now int64
	if err := t.Row([]any{&now}, `select `+t.Now()); err != nil {
		return err
	}
	return f.flags.put(t, flagsOf(rows, flagReplayed, now), columnReplayedAt)
}

// Flag is the history of a flagged row.
type Flag struct {
	ByOperator bool  // an operator has edited, restored or replayed the row
	ReplayedAt int64 // in microseconds since 1970, or 0
}

// Read returns the flags of some rows.
func (f *Flags) Read(q sqldb.Querier, keys []mapping.SortKey) (map[mapping.SortKey]Flag, error) {
	stored, err := f.flags.Read(q, keys, ``)
	flags := make(map[mapping.SortKey]Flag, len(stored))
	for key, x := range stored {
		flags[key] = Flag{ByOperator: x.reason != flagChanged || x.replayedAt != 0, ReplayedAt: x.replayedAt}
	}
	return flags, err
}

// putOverrides stores the overrides, which are indexed by row ID, of some rows.
func (f *Flags) putOverrides(t *Tx, keys []mapping.SortKey, overrides map[string]store.Override) error {
	if len(overrides) == 0 {
		return nil
	}
	locked, err := f.states.Lock(t, keys)
	if err != nil {
		return err
	}
	var rows []*Row
	for _, r := range locked {
		if _, ok := overrides[r.Record.Row]; ok {
			rows = append(rows, &r.Row)
		}
	}
	if err := f.overrides.Put(t.Ctx, override.SQL(t.Conn), OnlyDestination, f.m.Keys.RowIDs(KeysOf(rows)), overrides); err != nil {
		return err
	}
	return f.Put(t, flagOverridden, rows)
}

// Check applies the flags of the rows that a claim has read, and removes the rows that an operator
// has restored as FAILED since the claim read the delivery state. lastFlag is from SendReader.
func (f *Flags) Check(ctx context.Context, db *DB, rows map[mapping.SortKey]*Row, lastFlag mapping.SortKey) error {
	if lastFlag == "" {
		return nil
	}
	older := slices.DeleteFunc(slices.Collect(maps.Values(rows)), func(r *Row) bool { return r.Key > lastFlag })
	return db.Read(ctx, func(t *Tx) error {
		if err := f.Apply(t, older...); err != nil || f.m.HasFailedStatus() {
			return err
		}
		states, err := f.states.Read(t, KeysOf(older), ``)
		maps.DeleteFunc(rows, func(key mapping.SortKey, _ *Row) bool { return states[key].Is(Failed) })
		return err
	})
}

// Apply applies the revisions and overrides of rows to their records. A row whose override cannot
// be read becomes unreadable.
func (f *Flags) Apply(t *Tx, rows ...*Row) error {
	flags, err := f.flags.Read(t, KeysOf(rows), ``)
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *Row) bool {
		flag := flags[r.Key]
		if flag == nil || flag.eventID != r.StoredID {
			return true
		}
		r.revise(flag.revision)
		r.Confirmed = flag.confirmed
		if flag.replayedAt != 0 {
			r.Record.ReplayedAt = time.UnixMicro(flag.replayedAt).UTC()
		}
		return flag.reason != flagOverridden
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	set, err := f.loadOverrides(t, f.m.Keys.RowIDs(KeysOf(rows)))
	if err != nil {
		return err
	}
	for _, r := range rows {
		if err := set.Apply(&r.Record); err != nil {
			r.Unreadable = err
		}
		if r.Record.Payload != nil {
			r.Large, r.Size = false, r.Record.Size()
		}
	}
	return nil
}

func (f *Flags) loadOverrides(t *Tx, rows []string) (override.Set, error) {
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
	return f.overrides.Load(t.Ctx, override.SQL(t.Conn), OnlyDestination, rows)
}

// checkOverridesVisible returns override.ErrUnreadable if MySQL hides the table from the user.
func checkOverridesVisible(t *Tx) error {
	if t.Kind() != outrider.MySQL {
		return nil
	}
	switch err := t.Rows(nil, `select 1 from outbox_overrides limit 0`); {
	case err == nil, sqldb.IsMySQLError(err, sqldb.MySQLNoSuchTable):
		return nil
	case sqldb.IsMySQLError(err, sqldb.MySQLTableDenied):
		return override.ErrUnreadable
	default:
		return err
	}
}

// Delete removes the flags and overrides of at most store.MaxRows rows.
func (f *Flags) Delete(t *Tx, keys []mapping.SortKey) error {
	flags, err := f.flags.Read(t, keys, ``)
	if err != nil {
		return err
	}
	keys = slices.Sorted(maps.Keys(flags))
	if err := f.flags.Delete(t, keys); err != nil {
		return err
	}
	if keys = slices.DeleteFunc(keys, func(key mapping.SortKey) bool { return flags[key].reason != flagOverridden }); len(keys) == 0 {
		return nil
	}
	if err := checkOverridesVisible(t); err != nil {
		return err
	}
	return f.overrides.Delete(t.Ctx, override.SQL(t.Conn), f.m.Keys.RowIDs(keys))
}

// DeleteAll removes all flags and overrides.
func (f *Flags) DeleteAll(t *Tx) error {
	for {
		keys, err := ReadKeys(t, `select row_id from {exceptions} where source = ? limit ?`, f.flags.source, MaintenanceBatch)
		if err == nil {
			err = f.Delete(t, keys)
		}
		if err != nil || len(keys) < MaintenanceBatch {
			return err
		}
	}
}

// Sweep removes the flags and overrides of rows that a delivery or the application has deleted.
// Each call continues where the previous one ended. Calls must not overlap.
func (f *Flags) Sweep(ctx context.Context, db *DB) error {
	keys, err := f.flags.batchAfter(db.With(ctx), f.swept)
	if f.swept = ""; err != nil || len(keys) == 0 {
		return err
	}
	if len(keys) == MaintenanceBatch {
		f.swept = keys[len(keys)-1]
	}
	return db.Write(ctx, func(t *Tx) error {
		// The lock keeps Reinsert from committing a row between the check and the deletion.
		flags, err := f.flags.Read(t, keys, t.SkipLocked())
		if err != nil {
			return err
		}
		present, err := f.m.Keys.Filter(t, keys, `1 = 1`, ``)
		if err != nil {
			return err
		}
		return f.Delete(t, mapping.Without(slices.Collect(maps.Keys(flags)), present))
	})
}
