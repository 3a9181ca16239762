package logstore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// BlocksKey reports whether later events of the entry's key must wait for it.
func (s *Store) BlocksKey(ctx context.Context, e store.Entry) (blocks bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	err = s.row(ctx, []any{&blocks}, `
		select exists (select 1 from outbox_held_keys where destination = ? and event_key = ? and head = ?)`,
		e.Destination, e.Key, e.Row)
	if err != nil {
		return false, s.errorf("find the event that blocks a key: %w", err)
	}
	return blocks, nil
}
