package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/store"
)

// BlocksKey reports whether the entry is the first event that blocks its key.
func (s *Store) BlocksKey(ctx context.Context, e store.Entry) (bool, error) {
	var head []byte
	err := s.row(ctx, []any{&head}, `
		select row_id from {exceptions} where source = ? and live = 1 and holds = 1 and event_key = ? order by row_id limit 1`,
		s.events.source, []byte(e.Key))
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("rowstore: find the event that blocks a key: %w", s.explain(err))
	}
	return idText(s.events.idOf(place(head))) == e.Row, nil
}
