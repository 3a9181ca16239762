package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// failuresSQL leaves the grouping to the client, which avoids a regular expression and a sort.
const failuresSQL = `
	select event_type, class, message, id, coalesce(last_failed, created_at)
	from outbox_exceptions where destination = $1 and state = 'FAILED'`

// CountFailures implements store.SQLStore. The counts are exact.
func (s *Store) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	groups := streamscan.Failures{}
	err := s.diagnose(ctx, "count failures", destination, func(ctx context.Context, source scanSource) error {
		for _, name := range source.names {
			rows, err := source.q.Query(ctx, failuresSQL, name)
			if err != nil {
				return err
			}
			var e streamscan.Failure
			_, err = pgx.ForEachRow(rows, []any{nil, nil, nil, &e.Row, &e.At}, func() error {
				raw := rows.RawValues() // text is the same in both wire formats
				e.Type, e.Class, e.Message = raw[0], raw[1], raw[2]
				groups.Add(name, &e)
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
	return groups.Largest(limit), err
}
