package rowstore

import (
	"context"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var _ store.BatchOperator = (*Store)(nil)

// FindBatch implements store.BatchOperator.
func (s *Store) FindBatch(ctx context.Context, name string) (store.Batch, error) {
	return s.query.FindBatch(ctx, name)
}

// BatchBefore implements store.BatchOperator.
func (s *Store) BatchBefore(ctx context.Context, taskID string) (string, error) {
	return s.query.BatchBefore(ctx, taskID)
}

// UnendedBatches implements store.BatchOperator.
func (s *Store) UnendedBatches(ctx context.Context) (batches []store.Batch, more bool, err error) {
	return s.query.UnendedBatches(ctx)
}

// EndBatch implements store.BatchOperator.
func (s *Store) EndBatch(ctx context.Context, name string, admit func(store.Batch) error, record func(context.Context, outrider.Execer) error) error {
	return s.operator.EndBatch(ctx, name, admit, record)
}

// CheckFailureHandlers returns errors.ErrUnsupported, with a hint, if the table is adopted or the
// privileges for failure handlers are missing. It changes nothing.
func (s *Store) CheckFailureHandlers(ctx context.Context) error {
	return s.outbox.Batches.CheckFailureHandlers(ctx)
}
