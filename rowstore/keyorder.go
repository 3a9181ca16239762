package rowstore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// CountBlocked implements store.RowStore. It reads up to 20,000 pending rows.
func (s *Store) CountBlocked(ctx context.Context, events []store.Entry) (store.Count, error) {
	return s.query.CountBlocked(ctx, events)
}

// Blockers implements store.RowStore.
func (s *Store) Blockers(ctx context.Context) ([]store.Entry, error) { return s.query.Blockers(ctx) }

// WithPublishedSuccessors implements store.RowStore. Without an index on the key, it examines
// the newest 10,000 published rows. If no index has those either, it examines only a table of up to that size.
func (s *Store) WithPublishedSuccessors(ctx context.Context, events []store.Entry) (ordered []store.Entry, complete bool, err error) {
	return s.query.WithPublishedSuccessors(ctx, events)
}
