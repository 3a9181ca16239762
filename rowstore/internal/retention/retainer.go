// Package retention lists the delivered and discarded rows whose retention period has passed. It
// reads them for an archive, deletes them or erases their payloads, and inserts archived rows again.
// expiry.go decides which rows have expired, and retainer.go has the entry points.
package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/erasure"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/partition"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

// Retainer applies retention to one table.
type Retainer struct {
	o           *state.Outbox
	rowSecurity *tablecheck.RowSecurity
	partitions  *partition.Manager
	catalog     *keyCatalog
}

// New returns the Retainer of a table.
func New(o *state.Outbox, rowSecurity *tablecheck.RowSecurity, partitions *partition.Manager) *Retainer {
	return &Retainer{o, rowSecurity, partitions, &keyCatalog{m: o.Mapping, db: o.DB}}
}

// wrap adds the operation and the table to an error, which may be nil.
func (r *Retainer) wrap(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("rowstore: table %s: %s: %w", r.o.Name, operation, r.o.DB.Explain(err))
}

// newExpiry checks that rows can be deleted, or their payloads erased, and returns the rules for it.
func (r *Retainer) newExpiry(ctx context.Context, periods store.Periods, payloads bool) (*expiry, error) {
	o, command := r.o, "DELETE"
	if payloads {
		command = "UPDATE"
	}
	// The policies for UPDATE also apply to SELECT FOR UPDATE.
	if err := errors.Join(o.ValidateRetention(false), o.CheckTimes(true), r.rowSecurity.Check(ctx, "UPDATE", command)); err != nil {
		return nil, err
	}
	keys, err := r.catalog.read(ctx)
	if err != nil {
		return nil, err
	}
	x := &expiry{Outbox: o, periods: periods, from: o.Quoted + keys.hint}
	for _, name := range o.Except {
		x.keep = append(x.keep, keepRule{where: `not (` + o.Where.Unset(name) + `)`, reason: "excluded by column " + name})
	}
	if retainable := o.Retainable(); retainable != `` {
		x.keep = append(x.keep, keepRule{where: mapping.Unless(retainable), reason: outsideWhere})
	}
	if kept, err := o.Batches.Kept(ctx); err != nil {
		return nil, err
	} else if kept != `` && !payloads { // a batch needs only the states of its members
		x.keep = append(x.keep, keepRule{where: kept, reason: "in a batch that has not ended"})
	}
	if column := o.Content.Unresolved(); column != `null` { // the content could not be archived
		x.keep = append(x.keep, keepRule{where: column + ` is not null`, reason: "with a value that may refer to a large object"})
	}
	if payloads {
		x.erasure, err = erasure.Choose(o.DB.With(ctx), o.Mapping)
		return x, err
	}
	if err := r.catalog.checkVisible(ctx); err != nil {
		return nil, err
	}
	protected, err := keys.protectedRows(o.Mapping)
	x.keep = append(x.keep, protected...)
	return x, err
}

// Segments implements store.SQLStore. Events are always listed as rows. A partition of a table
// that is partitioned by time is listed once it has expired and is empty.
func (r *Retainer) Segments(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	switch {
	case p.Periods.Published <= 0 && p.Periods.Discarded <= 0:
	case p.After == partitionCursor:
		page.Segments, err = r.partitions.Expired(ctx, p)
	default:
		page, err = r.expiredRows(ctx, p)
	}
	return page, r.wrap("list expired events", err)
}

func (r *Retainer) expiredRows(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	if p.After == "" {
		r.catalog.cached.Store(nil)
	}
	if r.o.Delivered != mapping.ByDelete || r.o.Status != nil { // otherwise every row is pending
		x, err := r.newExpiry(ctx, p.Periods, p.Payloads)
		if err != nil {
			return page, err
		}
		err = r.o.DB.Read(ctx, func(t *state.Tx) (err error) {
			page, err = x.page(t, p)
			return err
		})
		if err != nil {
			return page, x.keep.explainDenial(err)
		}
	}
	if page.Next != "" || p.Payloads {
		return page, nil
	}
	maintained, err := r.partitions.Maintained(ctx)
	if maintained {
		page.Next = partitionCursor
	}
	return page, err
}

// ReadSegment implements store.SQLStore. Retained.Columns has every column except the payload,
// whether it is mapped or not. No connection is in use while yield runs.
func (r *Retainer) ReadSegment(ctx context.Context, segment store.Segment, yield func(store.Retained) error) error {
	if segment.Partition != "" { // only empty partitions are listed
		return nil
	}
	return r.wrap("read expired events", readSegment(ctx, r.o, segment, yield))
}

// Drop implements store.SQLStore.
func (r *Retainer) Drop(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	if record == nil {
		record = func(context.Context, outrider.Execer) error { return nil }
	}
	if segment.Partition != "" {
		return r.wrap("drop partition "+segment.Partition, r.changedIfBusy(r.partitions.Drop(ctx, segment, record)))
	}
	x, err := r.newExpiry(ctx, segment.Periods, false)
	if err == nil {
		err = r.changeSegment(ctx, x, segment, x.deleteRows, record)
	}
	return r.wrap("delete expired events", err)
}

// ErasePayloads implements store.SQLStore. A payload column that is NOT NULL becomes empty, or {}
// if its type is JSON.
func (r *Retainer) ErasePayloads(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	x, err := r.newExpiry(ctx, segment.Periods, true)
	if err == nil {
		err = r.changeSegment(ctx, x, segment, x.eraseRows, record)
	}
	return r.wrap("erase payloads", err)
}

// changeSegment locks and rechecks the rows of a segment, and changes them. It does not wait for
// rows that another transaction has locked.
func (r *Retainer) changeSegment(ctx context.Context, x *expiry, segment store.Segment, apply func(*state.Tx, []mapping.SortKey) error, record store.TxFunc) error {
	return r.changedIfBusy(r.o.DB.WriteOnce(ctx, func(tx *sqldb.Tx) error {
		t := &state.Tx{Tx: tx}
		keys, err := x.lockSegment(t, segment)
		if err != nil {
			return err
		}
		if err := apply(t, keys); err != nil || record == nil {
			return err
		}
		return record(ctx, t.Conn)
	}))
}

// changedIfBusy reports a lock timeout or a deadlock as ErrSegmentChanged.
func (r *Retainer) changedIfBusy(err error) error {
	if r.o.DB.IsLockConflict(err) {
		return fmt.Errorf("%w: %w", store.ErrSegmentChanged, err)
	}
	return err
}

// Reinsert implements store.SQLStore. A row gets its archived ID and columns back, because the
// event ID can derive from them. An event that was archived after its payload was erased is omitted.
func (r *Retainer) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) (rows []string, err error) {
	inserter, err := newReinserter(ctx, r.o, destination, len(events))
	if err == nil {
		err = r.partitions.Recreate(ctx, events)
	}
	if err == nil {
		err = r.o.DB.Write(ctx, func(t *state.Tx) (err error) {
			if rows, err = inserter.insertAll(t, events, overrides); err != nil || record == nil {
				return err
			}
			return record(ctx, t.Conn, rows)
		})
	}
	if err != nil {
		return nil, r.wrap("insert archived events", err)
	}
	return rows, nil
}

// Trim implements store.SQLStore. There is no journal, so it only creates missing partitions.
func (r *Retainer) Trim(ctx context.Context, _ time.Duration, _ int) (int64, error) {
	return 0, r.wrap("create partitions", r.partitions.Trim(ctx))
}

// ReplicationLag implements store.SQLStore. Only PostgreSQL reports the lag of its replicas,
// and only to members of pg_read_all_stats.
func (r *Retainer) ReplicationLag(ctx context.Context) (time.Duration, error) {
	if r.o.Kind() != outrider.Postgres {
		return 0, nil
	}
	var micros int64
	err := r.o.DB.Row(ctx, []any{&micros}, `select coalesce(extract(epoch from max(replay_lag)) * 1000000, 0)::bigint from pg_stat_replication`)
	return mapping.Duration(micros), r.wrap("read the replication lag", err)
}
