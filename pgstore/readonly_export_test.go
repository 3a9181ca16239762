package pgstore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// DemoteLeaseConnection makes the session's lease connection read-only.
func DemoteLeaseConnection(ctx context.Context, s store.Session) error {
	_, err := s.(*session).conn.Exec(ctx, `set default_transaction_read_only = on`)
	return err
}
