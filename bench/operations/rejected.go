package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

// rejected returns a database in which every event is FAILED.
func (b *bench) rejected(ctx context.Context) (*database, error) {
	return b.open(ctx, "redrive", b.events/10, b.engine.fillRejected)
}

func (d *database) rejectByRelay(ctx context.Context) error {
	if err := d.enqueue(ctx, d.events); err != nil {
		return err
	}
	reject := func(sink.Message) sink.Result {
		return sink.Result{Status: sink.Reject, Class: sink.ClassInvalid, Err: errors.New("invalid order")}
	}
	return d.withRelay(ctx, reject, func(ctx context.Context) error {
		return waitFor(ctx, func() (done bool, err error) {
			var failed int
			err = d.db.QueryRowContext(ctx, "select count(*) from outbox_exceptions where state = 'FAILED'").Scan(&failed)
			return failed == d.events, err
		})
	})
}

// rejectBySQL fills MySQL, where a relay would need a statement for each failure.
func (d *database) rejectBySQL(ctx context.Context) error {
	if err := errors.Join(d.register(ctx), d.enqueue(ctx, d.events)); err != nil {
		return err
	}
	var keys [outrider.Lanes][]string
	for i := range d.events {
		lane := outrider.Lane(backlogKey(i))
		keys[lane] = append(keys[lane], backlogKey(i))
	}
	statements := []string{"update outbox_events set state = 'FAILED'"}
	for lane := range keys {
		for chunk := range slices.Chunk(keys[lane], 1000) {
			statements = append(statements, fmt.Sprintf(`
				insert into outbox_exceptions (source, row_id, event_key, lane, state, live, holds, attempts, class, message)
				select 'outbox_events', unhex(hex(id | 1 << 63)), order_key, %d, 'FAILED', 0, 0, 1, 'invalid', 'invalid order'
				from outbox_events where order_key in ('%s')`, lane, strings.Join(chunk, "', '")))
		}
	}
	return execAll(ctx, d.db, append(statements, "analyze table outbox_events, outbox_exceptions")...)
}
