package pgstore

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider/store"
)

// BlocksKey reports whether later events of the entry's key must wait for it.
func (s *Store) BlocksKey(ctx context.Context, e store.Entry) (blocks bool, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		return v.q.QueryRow(ctx, `
			select exists (select 1 from outbox_held_keys where destination = $1 and event_key = $2 and head::text = $3)`,
			e.Destination, e.Key, e.Row).Scan(&blocks)
	})
	if err != nil {
		return false, Explain(fmt.Errorf("pgstore: find the event that blocks a key: %w", err))
	}
	return blocks, nil
}
