package logstore

import (
	"context"
	"database/sql"
	"strconv"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Historian = (*Store)(nil)

// History implements store.Historian. In a long journal it examines only the newest
// entries and those near the event's creation, availability and last failures.
func (s *Store) History(ctx context.Context, row string) (batches []store.SettledBatch, err error) {
	err = s.inspect(ctx, "read the journal", "", func(ctx context.Context, v *view) error {
		batches, err = streamscan.History(ctx, newScanSource(v), row)
		return err
	})
	return batches, err
}

const batchesSQL = `
	select destination, relay, kind = 'FRESH', ` + streamscan.BatchStart + `, to_id, records, published, receipts, settled_at
	from {journal}
	where (?1 between ` + streamscan.BatchStart + ` and to_id or kind <> 'FRESH' and ?2 between from_id and to_id)
		and (lanes >> ?3) & 1 = 1 and entry between ?4 and ?5
	order by entry limit 1000`

// Batches finds journal entries by position. A replay is recorded at the first position of its row ID.
func (s *scanSource) Batches(ctx context.Context, row int64, lane int, first, last int64) (out []store.SettledBatch, err error) {
	pos, err := s.order.positions(ctx, []int64{row})
	if err != nil {
		return nil, err
	}
	err = s.db.query(ctx, func(r *sql.Rows) (bool, error) {
		b, err := streamscan.ScanBatch(r.Scan)
		out = append(out, s.order.withRowIDs(b, row))
		return true, err
	}, batchesSQL, pos[0], s.order.firstPosition(row), lane, first, last)
	return out, err
}

// withRowIDs converts the bounds of a batch from positions to row IDs. The ID of a late event is
// below those of its batch, so the bounds are extended to row.
func (o ordering) withRowIDs(b store.SettledBatch, row int64) store.SettledBatch {
	from, _ := strconv.ParseInt(b.FromRow, 10, 64) // the columns are integers
	to, _ := strconv.ParseInt(b.ToRow, 10, 64)
	b.FromRow, b.ToRow = strconv.FormatInt(min(o.lastID(from-1)+1, row), 10), strconv.FormatInt(o.lastID(to), 10)
	return b
}
