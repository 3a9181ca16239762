package rowstore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// ExpectDestination names the destination that the first relay or worker will register. Until
// then, reports and operator commands use it, and register nothing. Call it before the Store is in use.
func (s *Store) ExpectDestination(d store.Destination) { s.outbox.Sources.Expected = d }

// CheckAction implements store.RowStore.
func (s *Store) CheckAction(ctx context.Context, action store.Action, scheduled bool) error {
	return s.operator.CheckAction(ctx, action, scheduled)
}

// Retry implements store.Operator.
func (s *Store) Retry(ctx context.Context, target store.Target) (int, error) {
	return s.operator.Retry(ctx, target)
}

// Skip implements store.Operator.
func (s *Store) Skip(ctx context.Context, target store.Target) (int, error) {
	return s.operator.Skip(ctx, target)
}

// Apply implements store.SQLStore. With Delivered set to delete, Discard deletes the row, and
// Restore and Replay are unsupported.
func (s *Store) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) (changed []string, err error) {
	return s.operator.Apply(ctx, p, record)
}
