// Package history remembers what was delivered. It keeps the delivery records, and it detects rows
// that the application has made pending again and row IDs that have restarted.
package history

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// Records reads and writes the table's delivery records, which show whether a destination has
// confirmed an event or filtered it out.
type Records struct {
	o   *state.Outbox
	log *deliverylog.Table
}

// NewRecords returns the delivery records of a table.
func NewRecords(o *state.Outbox) *Records {
	return &Records{o, &deliverylog.Table{
		Dialect: o.Kind(), Name: o.DB.Prefix + "deliveries", Source: o.Source, Events: o.Quoted, IDColumn: o.Quote(o.ID),
		TextIDs: o.IDColumn.Class != sqldb.Integer, CheckCreated: o.HasFixedCreationTime(), Format: fingerprintFormat(o.Mapping),
	}}
}

// Kept is false for tasks, which no match filters out.
func (r *Records) Kept() bool { return !r.o.HasWorkers() }

// tracksContent reports whether the application can give a delivered row other content.
func (r *Records) tracksContent() bool {
	return r.Kept() && r.o.Fingerprint.Tracked && r.o.Delivered != mapping.ByDelete
}

// through adapts DB.Read or DB.Write to deliverylog.Conn.
func through(run func(context.Context, func(*state.Tx) error) error) deliverylog.Conn {
	return func(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
		return run(ctx, func(t *state.Tx) error { return override.SQL(t.Conn)(ctx, each, query, args...) })
	}
}

// Insert records n outcomes of a relay, after their rows were marked. row is called only for
// the outcomes that finish a row.
func (r *Records) Insert(t *state.Tx, relay string, n int, outcome func(i int) (*outrider.Record, *store.Outcome), row func(i int) *state.Row) error {
	if n == 0 || !r.Kept() {
		return nil
	}
	if err := r.log.Check(t.Ctx, override.SQL(t.Conn)); err != nil {
		return err
	}
	var fingerprint func(int) deliverylog.Fingerprint
	if r.tracksContent() {
		fingerprint = func(i int) deliverylog.Fingerprint { return *fingerprintOf(row(i)) }
	}
	err := r.log.Insert(deliverylog.Settler{Relay: relay, Now: t.Now()}, r.log.FingerprintedRecords(n, outcome, fingerprint), t.Exec)
	if err != nil {
		r.log.Invalidate()
	}
	return err
}

// Read returns the records of each entry.
func (r *Records) Read(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	if !r.Kept() {
		return taskRecords(entries), nil
	}
	return r.readChecked(ctx, entries)
}

// finishes returns the earlier finishes of each row's ID, oldest first.
func (r *Records) finishes(ctx context.Context, c deliverylog.Conn, rows []*state.Row) ([][]deliverylog.Finish, error) {
	entries := make([]store.Entry, len(rows))
	for i, row := range rows {
		entries[i] = entryOf(row)
	}
	return r.log.Finishes(ctx, c, entries)
}

func entryOf(r *state.Row) store.Entry {
	return store.Entry{Row: r.Record.Row, CreatedAt: r.Record.CreatedAt}
}

// taskRecords reports the status of a finished task, which is set only if its handler succeeded.
func taskRecords(entries []store.Entry) [][]store.DeliveryRecord {
	records := make([][]store.DeliveryRecord, len(entries))
	for i := range entries {
		if entries[i].State == store.Published {
			records[i] = []store.DeliveryRecord{{Delivery: store.DeliveryConfirmed}}
		}
	}
	return records
}

// Trim removes the records of deleted rows. The caller must have checked that row security hides no row.
func (r *Records) Trim(ctx context.Context) error {
	db, keys := r.o.Background, r.o.Keys
	return r.log.Trim(ctx, deliverylog.Trimmer{Read: through(db.Read), Write: through(db.Write),
		Existing: func(ctx context.Context, rows []string) ([]string, error) {
			existing, err := keys.Lookup(db.With(ctx), keys.ParseIDs(rows))
			return keys.RowIDs(existing), err
		}})
}

// Diagnose reports records that cannot be written or read.
func (r *Records) Diagnose(ctx context.Context) ([]store.Finding, error) {
	if !r.Kept() {
		return nil, nil
	}
	return r.log.Diagnose(ctx, through(r.o.DB.Read))
}

func (r *Records) deleteAll(t *state.Tx) error {
	return r.log.DeleteDestination(t.Ctx, override.SQL(t.Conn), state.OnlyDestination)
}

// Delivery records are stored by row ID. If the application makes a delivered row pending again, or
// reuses its ID, the row can hold another message than the one that was confirmed.

// readChecked reads the records of entries. For a row that is undelivered or was last filtered out,
// it changes confirmations to unknown unless a replay followed them.
func (r *Records) readChecked(ctx context.Context, entries []store.Entry) (records [][]store.DeliveryRecord, err error) {
	if records, err = r.log.Read(ctx, through(r.o.DB.Read), entries); err != nil || !r.o.Fingerprint.Tracked {
		return records, err
	}
	undelivered := []store.State{store.Pending, store.Scheduled, store.InHand, store.Waiting, store.Failed, store.Discarded}
	confirmed := func(record store.DeliveryRecord) bool { return record.Delivery == store.DeliveryConfirmed }
	var suspects []int
	var ids []any
	for i := range entries {
		if !slices.ContainsFunc(records[i], confirmed) ||
			!slices.Contains(undelivered, entries[i].State) && records[i][len(records[i])-1].Delivery != store.DeliveryFiltered {
			continue
		}
		if id, ok := r.o.Keys.ParseID(entries[i].Row); ok {
			suspects, ids = append(suspects, i), append(ids, id)
		}
	}
	replayed, err := r.replayTimes(ctx, ids)
	if err != nil {
		return nil, err
	}
	for _, i := range suspects {
		at := replayed[entries[i].Row]
		if !slices.ContainsFunc(records[i], func(record store.DeliveryRecord) bool { return confirmed(record) && record.SettledAt.UnixMicro() > at }) {
			continue
		}
		for j, record := range records[i] {
			if confirmed(record) {
				records[i][j].Delivery = store.DeliveryUnknown
			}
		}
	}
	return records, nil
}

// replayTimes returns when rows were last replayed, in microseconds, by row ID.
func (r *Records) replayTimes(ctx context.Context, ids []any) (map[string]int64, error) {
	o, times := r.o, map[string]int64{}
	for chunk := range slices.Chunk(ids, mapping.MaxBatch) {
		err := o.DB.Read(ctx, func(t *state.Tx) error {
			keys, err := o.Keys.Lookup(t, chunk)
			if err != nil {
				return err
			}
			flags, err := o.Flags.Read(t, keys)
			for key, flag := range flags {
				times[o.Keys.RowID(key)] = flag.ReplayedAt
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return times, nil
}
