package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.FailureCounter = (*Store)(nil)

// failuresSQL leaves the grouping to the client, which avoids a regular expression and a sort.
const failuresSQL = `
	select event_type, class, message, id::text, coalesce(last_failed, created_at)
	from outbox_exceptions where destination = $1 and state = 'FAILED'`

// CountFailures implements store.FailureCounter. The counts are exact.
func (s *Store) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	groups := streamscan.Failures{}
	err := s.diagnose(ctx, "count failures", destination, func(ctx context.Context, source scanSource) error {
		for _, name := range source.names {
			rows, err := source.q.Query(ctx, failuresSQL, name)
			if err != nil {
				return err
			}
			c := store.FailureCount{Destination: name, Count: store.Count{N: 1}}
			_, err = pgx.ForEachRow(rows, []any{&c.Type, &c.Class, &c.Message, &c.Row, &c.First}, func() error {
				c.Last = c.First
				groups.Add(c)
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
