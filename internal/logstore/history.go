package logstore

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/internal/streamscan"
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
	select ` + streamscan.BatchColumns + `, settled_at from outbox_journal
	where ? between ` + streamscan.BatchStart + ` and to_id and (lanes >> ?) & 1 = 1 and entry between ? and ?
	order by entry limit 1000`

func (s scanSource) Batches(ctx context.Context, row int64, lane int, first, last int64) ([]store.SettledBatch, error) {
	var out []store.SettledBatch
	err := s.s.query(ctx, func(r *sql.Rows) (bool, error) {
		b, err := streamscan.ScanBatch(r.Scan)
		out = append(out, b)
		return true, err
	}, batchesSQL, row, lane, first, last)
	return out, err
}
