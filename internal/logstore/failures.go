package logstore

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.FailureCounter = (*Store)(nil)

const failuresSQL = `
	select event_type, class, message, id, coalesce(last_failed, created_at)
	from outbox_exceptions where destination = ? and state = 'FAILED'`

// CountFailures implements store.FailureCounter. The counts are exact.
func (s *Store) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	groups := streamscan.Failures{}
	err := s.diagnose(ctx, "count failures", destination, func(ctx context.Context, source scanSource) error {
		for _, name := range source.names {
			var e streamscan.Failure
			var failed int64
			err := s.query(ctx, func(r *sql.Rows) (bool, error) {
				err := r.Scan(&e.Type, &e.Class, &e.Message, &e.Row, &failed)
				e.At = time.UnixMicro(failed).UTC()
				groups.Add(name, &e)
				return true, err
			}, failuresSQL, name)
			if err != nil {
				return err
			}
		}
		return nil
	})
	return groups.Largest(limit), err
}
