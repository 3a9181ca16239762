package logstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/internal/streamscan"
)

func (db *database) overrides() override.Table {
	return override.Table{Dialect: db.dialect.kind, Source: "outbox_events"}
}

func (t *tx) overrideConn() override.Conn { return override.SQL(t.conn()) }

// applyOverrides replaces the content of due events, before their sizes limit the claim.
func (b *dueBuilder) applyOverrides(ctx context.Context, ids []int64) error {
	st := b.l.ses.st
	set, err := st.overrides().Load(ctx, st.readConn, b.l.Destination, streamscan.RowNames(ids))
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
