package logstore

import (
	"context"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

func (db *database) overrides() override.Table {
	return override.Table{Dialect: db.dialect.kind, Source: "outbox_events"}
}

func (t *tx) overrideConn() override.Conn { return override.SQL(t.conn()) }

// putOverrides stores the overrides of events that have delivery state rows. On MySQL it also marks
// each of these events that has an override, including one from an earlier action.
func (db *database) putOverrides(t *tx, destination string, rows []string, overrides map[string]store.Override) error {
	err := db.overrides().Put(t.ctx, t.overrideConn(), destination, rows, overrides)
	if err != nil || t.dialect.kind != outrider.MySQL {
		return err
	}
	stored, err := db.overrides().Load(t.ctx, t.overrideConn(), destination, rows)
	if err != nil {
		return err
	}
	var ids []int64
	for row := range stored {
		id, _ := strconv.ParseInt(row, 10, 64) // it is one of rows
		ids = append(ids, id)
	}
	return t.execForIDs(`update {exceptions} set overridden = 1 where destination = ?2 and id in {list ?1}`, ids, destination)
}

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
		o, found := set[r.rec.Row]
		if q.head.overridden && !found || set.Apply(&r.rec) != nil {
			q.failure = override.ErrUnreadable.Error()
		} else if found && o.Payload != nil {
			r.large, r.size = false, r.rec.Size()
		}
	}
	return nil
}
