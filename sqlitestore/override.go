package sqlitestore

import (
	"context"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/internal/streamscan"
)

var overrideTable = override.Table{Dialect: outrider.SQLite, Source: "outbox_events"}

func (t *tx) overrideConn() override.Conn { return override.SQL(t.w.conn) }

// applyOverrides changes the due events, before their sizes limit the claim.
func (b *dueBuilder) applyOverrides(ctx context.Context, ids []int64) error {
	st := b.l.ses.st
	var set override.Set
	err := retry(ctx, st.busy, func() (err error) {
		set, err = overrideTable.Load(ctx, override.SQL(st.pool), b.l.Destination, streamscan.RowNames(ids))
		return err
	})
	if err != nil {
		return err
	}
	for _, q := range b.queues {
		r := q.event
		if r == nil {
			continue
		}
		if err := set.Apply(&r.rec); err != nil {
			return err
		}
		if o := set[r.rec.Row]; o != nil && o.Payload != nil {
			r.large, r.size = false, r.rec.Size()
		}
	}
	return nil
}
