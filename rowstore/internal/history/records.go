// Package history remembers what was delivered. It keeps the delivery records, and it detects rows
// that the application has made pending again and row IDs that have restarted.
package history

import (
	"context"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/deliverylog"
	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/internal/sqldb"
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
		TextIDs: o.IDColumn.Class != sqldb.Integer, CheckCreated: o.HasFixedCreationTime(),
	}}
}

// Kept is false for tasks, which no match filters out.
func (r *Records) Kept() bool { return !r.o.HasWorkers() }

// through adapts DB.Read or DB.Write to deliverylog.Conn.
func through(run func(context.Context, func(*state.Tx) error) error) deliverylog.Conn {
	return func(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
		return run(ctx, func(t *state.Tx) error { return override.SQL(t.Conn)(ctx, each, query, args...) })
	}
}

// Insert records n outcomes of a relay, after their rows were marked.
func (r *Records) Insert(t *state.Tx, relay string, n int, outcome func(i int) (*outrider.Record, *store.Outcome)) error {
	if n == 0 || !r.Kept() {
		return nil
	}
	if err := r.log.Check(t.Ctx, override.SQL(t.Conn)); err != nil {
		return err
	}
	err := r.log.Insert(deliverylog.Settler{Relay: relay, Now: t.Now()}, r.log.Records(n, outcome), t.Exec)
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
	records, _, err := r.readChecked(ctx, entries)
	return records, err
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
