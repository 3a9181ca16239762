package pgstore

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

// eventLog reads outbox_events for all leases of a Store.
//
// No query sees the rows of a detached partition, so a position could advance past them. Each
// read is therefore followed by a comparison of the partitions' fingerprint.
type eventLog struct {
	db          *database
	fingerprint atomic.Int64 // of partitions that are known to cover all IDs
	spare       chan []row   // see takeBatch
	exhausted   atomic.Bool  // a claim or a preview has found nothing since the poller's last step
	// scanLimit is the number of rows that one statement examines at most, including those of other lanes.
	scanLimit int64

	// A session leaves its next preview in nextPreview. If the poller finds events for it, it moves
	// that preview to polledPreview, from which the session takes it.
	nextPreview, polledPreview atomic.Pointer[preview]
}

func newEventLog(db *database) *eventLog {
	return &eventLog{db: db, spare: make(chan []row, 4), scanLimit: 200_000}
}

// fingerprintSQL returns a number that changes whenever a partition is attached or detached. A
// partition that is being detached concurrently counts as missing, because queries skip it.
const fingerprintSQL = `select coalesce(bit_xor(hashtextextended(i.xmin::text, i.inhrelid::bigint)), 0)
	from pg_inherits i where i.inhparent = 'outbox_events'::regclass and not i.inhdetachpending`

// errReadAgain reports that a read may be incomplete, and that repeating it can succeed.
var errReadAgain = errors.New("the partitions of outbox_events changed concurrently")

// maxReads limits the attempts at a read while partitions change.
const maxReads = 5

// read runs queries on the events, and verifies that no partition was missing.
func (log *eventLog) read(ctx context.Context, b *pgx.Batch) error {
	// It is loaded first, because another lease can accept a reattached partition during the queries.
	known := log.fingerprint.Load()
	var current int64
	b.Queue(fingerprintSQL).QueryRow(func(r pgx.Row) error { return r.Scan(&current) })
	if err := log.db.pool.SendBatch(ctx, b).Close(); err != nil || current == known {
		return err
	}
	if err := log.checkPartitions(ctx); err != nil {
		return err
	}
	return errReadAgain
}

// checkPartitions verifies that partitions cover all IDs that retention has not removed.
func (log *eventLog) checkPartitions(ctx context.Context) error {
	fingerprint, _, err := log.db.view().partitions(ctx)
	if err == nil {
		log.fingerprint.Store(fingerprint)
	}
	return err
}

// readID runs a query for one ID, which a missing partition would change.
func (log *eventLog) readID(ctx context.Context, sql string, args ...any) (id int64, err error) {
	var b pgx.Batch
	b.Queue(sql, args...).QueryRow(func(r pgx.Row) error { return r.Scan(&id) })
	err = log.read(ctx, &b)
	return id, err
}

func (log *eventLog) highestID(ctx context.Context) (int64, error) {
	return log.readID(ctx, `select coalesce(max(id), 0) from outbox_events`)
}

// skipGap returns the ID before the first row in (id, top], or top if there is none.
func (log *eventLog) skipGap(ctx context.Context, id, top int64) (int64, error) {
	next, err := log.readID(ctx, `select coalesce(min(id), 0) from outbox_events where id > $1 and id <= $2`, id, top)
	if next == 0 {
		return top, err
	}
	return next - 1, err
}

// assignedIDs describes all IDs that are in use.
type assignedIDs struct {
	top      int64
	explicit []int64 // IDs above top, which did not come from the sequence
}

// assigned reads the sequence, because one explicit ID can make the highest ID meaningless.
func (log *eventLog) assigned(ctx context.Context) (ids assignedIDs, err error) {
	err = log.db.pool.QueryRow(ctx, log.db.sql.given).Scan(&ids.top, &ids.explicit)
	if n := len(ids.explicit); n > sweepFar { // the application does not use the sequence
		ids.top, ids.explicit = ids.explicit[n-1], ids.explicit[:n-1]
	}
	return ids, err
}

// takeBatch returns a batch that reuses the rows of a recycled one. Allocating them for each page
// costs a tenth of a drain's time, and a sync.Pool loses half of them.
func (log *eventLog) takeBatch() *batch {
	select {
	case rows := <-log.spare:
		return &batch{rows: rows}
	default:
		return &batch{}
	}
}

func (log *eventLog) recycle(b *batch) {
	clear(b.rows)
	select {
	case log.spare <- b.rows[:0]:
	default:
	}
	b.rows = nil
}

// fetchLarge reads the payloads that were omitted for their size, once the rows are known to fit a claim.
func (log *eventLog) fetchLarge(ctx context.Context, rows []row) error {
	at := map[int64]int{}
	var ids []int64
	for i := range rows {
		if rows[i].large {
			ids = append(ids, rows[i].id)
			at[rows[i].id] = i
		}
	}
	if len(ids) == 0 {
		return nil
	}
	res, err := log.db.pool.Query(ctx, log.db.sql.large, ids)
	if err != nil {
		return fmt.Errorf("pgstore: read large payloads: %w", err)
	}
	var id int64
	var payload []byte
	_, err = pgx.ForEachRow(res, []any{&id, &payload}, func() error {
		r := &rows[at[id]]
		r.rec.Payload, r.large = payload, false
		payload = nil
		return nil
	})
	if err != nil {
		return fmt.Errorf("pgstore: read large payloads: %w", err)
	}
	for i := range rows {
		if rows[i].large {
			return fmt.Errorf("pgstore: read large payloads: row %d was deleted concurrently", rows[i].id)
		}
	}
	return nil
}
