package pgstore

import (
	"context"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/override"
)

var overrideTable = override.Table{Dialect: outrider.Postgres, Source: "outbox_events"}

func overrideConn(q querier) override.Conn {
	return func(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
		rows, err := q.Query(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			if err := each(rows); err != nil {
				return err
			}
		}
		return rows.Err()
	}
}

// applyOverrides changes the due events, before their sizes limit the claim.
func (b *dueBuilder) applyOverrides(ctx context.Context) error {
	var rows []string
	for _, s := range b.rows {
		if s.redelivery && s.failure == "" {
			rows = append(rows, s.rec.Row)
		}
	}
	set, err := overrideTable.Load(ctx, overrideConn(b.l.db.pool), b.l.Destination, rows)
	if err != nil {
		return fmt.Errorf("pgstore: lease %d: %w", b.l.ID, err)
	}
	for i := range b.rows {
		s := &b.rows[i]
		if err := set.Apply(s.rec); err != nil {
			s.failure = err.Error()
		}
		if o := set[s.rec.Row]; o != nil && o.Payload != nil {
			s.large, s.size = false, s.rec.Size()
		}
	}
	return nil
}
