package pgstore

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// preview is one read of the events after a snapshot, without their payloads. It does not check the
// partitions, because the claims do.
type preview struct {
	store.Preview
	after string // the snapshot at which it begins
	limit int
	upTo  string // the snapshot in which it was read
}

// Preview implements store.StreamSession. It needs one statement, or none if the watcher's poll has already read the events.
func (ses *session) Preview(ctx context.Context, limit int) (_ store.Preview, err error) {
	defer ses.db.explain(&err)
	p := ses.log.polledPreview.Swap(nil)
	if p == nil || p.after != ses.previewed || p.limit != limit {
		p = &preview{after: ses.previewed, limit: limit}
		var b pgx.Batch
		p.queue(ses.db, &b)
		if err := ses.db.pool.SendBatch(ctx, &b).Close(); err != nil {
			return store.Preview{}, fmt.Errorf("pgstore: preview new events: %w", err)
		}
	}
	if len(p.Events) == 0 {
		ses.log.exhausted.Store(true)
	}
	ses.previewed = p.upTo
	ses.log.nextPreview.Store(&preview{after: p.upTo, limit: limit})
	return p.Preview, nil
}

// queue adds the statement that fills p. A session's first preview only takes a snapshot.
func (p *preview) queue(db *database, b *pgx.Batch) {
	if p.after == "" {
		b.Queue(`select pg_current_snapshot()::text`).QueryRow(func(r pgx.Row) error { return r.Scan(&p.upTo) })
		return
	}
	const noPayload = -1
	b.Queue(db.sql.preview, mask(store.AllLanes), noPayload, p.after, p.limit+1).Query(p.collect)
}

// collect reads the result of previewSQL.
func (p *preview) collect(rows pgx.Rows) error {
	events := newReader()
	for rows.Next() {
		event := row{rec: &outrider.Record{}}
		rest, err := events.scan(rows, &event)
		if err != nil {
			return err
		}
		p.upTo = string(rest[0])
		if event.rec.Row != "" {
			p.Events = append(p.Events, *event.rec)
			p.Bytes += event.size
		}
	}
	p.Complete = len(p.Events) <= p.limit
	return rows.Err()
}

// previewSQL returns up to $4 events after the snapshot $3, each followed by the current snapshot.
// If there are none, it returns that snapshot after a row of nulls.
func previewSQL(columns string) string {
	return `
	select new.*, pg_current_snapshot()::text
	from (select) one left join (select ` + columns + ` from ` + eventsAfterSnapshot + ` where ` + inLanes + ` limit $4) new on true`
}
