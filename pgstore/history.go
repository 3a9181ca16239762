package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Historian = (*Store)(nil)

// History implements store.Historian. In a long journal it examines only the newest
// entries and those near the event's creation, availability and last failures.
func (s *Store) History(ctx context.Context, row string) (batches []store.SettledBatch, err error) {
	err = s.diagnose(ctx, "read the journal", "", func(ctx context.Context, source scanSource) error {
		batches, err = streamscan.History(ctx, source, row)
		return err
	})
	return batches, err
}

const batchesSQL = `
	select ` + streamscan.BatchColumns + `, (extract(epoch from settled_at) * 1000000)::bigint from outbox_journal
	where $1 between ` + streamscan.BatchStart + ` and to_id and ((lanes >> $2::int) & 1) = 1 and entry between $3 and $4
	order by entry limit 1000`

func (s scanSource) Batches(ctx context.Context, row int64, lane int, first, last int64) ([]store.SettledBatch, error) {
	rows, err := s.q.Query(ctx, batchesSQL, row, lane, first, last)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(r pgx.CollectableRow) (store.SettledBatch, error) { return streamscan.ScanBatch(r.Scan) })
}
