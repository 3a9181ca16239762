package logstore

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/internal/dbcheck"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Diagnoser = (*Store)(nil)

// Diagnose implements store.Diagnoser. Like Status, it records a sequence that went backward.
func (s *Store) Diagnose(ctx context.Context) (d store.Diagnosis, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := s.checkSource(ctx); err != nil && ctx.Err() == nil {
		d.Findings = append(d.Findings, dbcheck.FromError("position-invalid", err))
	}
	found, err := dbcheck.Apply([]dbcheck.Rule{dbcheck.DeletedFailures()}, func(query string, message, fix *string) error {
		return s.row(ctx, []any{message, fix}, query)
	})
	unrecorded, recordErr := s.deliveryLog.Diagnose(ctx, s.readConn)
	d.Findings = append(append(d.Findings, found...), unrecorded...)
	// With max(), SQLite takes the other columns from the row that has the maximum.
	return d, errors.Join(err, recordErr, s.row(ctx, []any{&d.LargestRow, &d.LargestBytes}, `
		select coalesce(cast(id as text), ''), coalesce(max(size), 0)
		from (select id, octet_length(payload) as size from outbox_events order by id desc limit ?)`, store.DiagnosisSample))
}
