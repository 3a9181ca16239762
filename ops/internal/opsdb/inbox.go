package opsdb

import (
	"context"
	"database/sql"
	"math"
	"time"

	"github.com/outrider-dev/outrider"
)

// Inbox expires the entries of the inbox.
type Inbox struct{ *database }

const expiredInbox = ` from inbox_events where handled_at < {seconds ago}`

func wholeSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }

// Count counts the inbox entries that are older than keep.
func (d Inbox) Count(ctx context.Context, keep time.Duration) (n int64, err error) {
	err = d.db.QueryRowContext(ctx, d.render(`select count(*)`+expiredInbox), wholeSeconds(keep)).Scan(&n)
	return n, err
}

// Delete deletes up to limit inbox entries that are older than keep. Unlike
// inbox.Clean, it deletes one batch, which the caller can fence and pace.
func (d Inbox) Delete(ctx context.Context, tx *sql.Tx, keep time.Duration, limit int) (int64, error) {
	const batch = expiredInbox + ` order by handled_at limit ?`
	query := `delete from inbox_events where (consumer, event_id) in (select consumer, event_id` + batch + `)`
	if d.dialect == outrider.MySQL {
		query = `delete` + batch
	}
	return d.exec(ctx, tx, query, wholeSeconds(keep), limit)
}
