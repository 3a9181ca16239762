package logstore

import (
	"context"
	"math/rand/v2"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// On MySQL, an event can lack an ID. Its ID is then derived from its row ID and a random number of
// the outbox, which the row layout and the stream layout share.

// loadNumber reads the outbox's number, unless it is known.
func (db *database) loadNumber(ctx context.Context) error {
	if db.number.Load() != 0 {
		return nil
	}
	return db.readNumber(ctx)
}

func (db *database) readNumber(ctx context.Context) error {
	if db.dialect.kind != outrider.MySQL {
		return nil
	}
	var number int64
	err := db.row(ctx, []any{&number}, `select coalesce(max(number), 0) from outbox_sources where source = 'outbox_events'`)
	if err == nil {
		db.number.Store(number)
	}
	return err
}

// createNumber reads the outbox's number, and chooses one if no relay has done so.
func (db *database) createNumber(ctx context.Context, p store.JoinParams) error {
	if db.dialect.kind != outrider.MySQL || len(p.Destinations) == 0 {
		return nil
	}
	if err := db.readNumber(ctx); err != nil || db.number.Load() != 0 {
		return err
	}
	err := db.send(ctx, func(t *tx) error {
		return t.queue(`insert ignore into outbox_sources (source, destination, number) values ('outbox_events', ?, ?)`,
			p.Destinations[0].Name, 1+rand.Int64N(1<<59-1))
	})
	if err != nil {
		return err
	}
	return db.readNumber(ctx)
}
