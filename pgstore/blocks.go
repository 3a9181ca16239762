package pgstore

import (
	"context"
	"fmt"
)

// BlockingRow implements store.SQLStore.
func (s *Store) BlockingRow(ctx context.Context, destination, key string) (row string, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		return v.q.QueryRow(ctx, `
			select coalesce(max(head)::text, '') from outbox_held_keys where destination = $1 and event_key = $2`,
			destination, key).Scan(&row)
	})
	if err != nil {
		return "", Explain(fmt.Errorf("pgstore: find the event that blocks a key: %w", err))
	}
	return row, nil
}
