package pgcdc

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/capture"
)

const (
	copyStatement = "copy outbox_events (" + capture.EventColumns + ") from stdin (format binary);"
	copyHeader    = "PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"
	copyTrailer   = "\xff\xff"
)

// writer commits whole source transactions together with the checkpoint.
type writer struct {
	conn     *pgconn.PgConn
	queue    *queue
	epoch    int64
	captured func(events, unmappable int)

	checkpoint position
	// candidate is an earlier checkpoint, whose own commit precedes barrier in the log.
	candidate pglogrepl.LSN
	barrier   position
	// confirmed is the position up to which the slot may discard the log.
	confirmed atomic.Uint64
}

func (w *writer) run(ctx context.Context, interval time.Duration) error {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	var b batch
	for due := false; ; due = due && b.partial {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.queue.ready:
		case <-ticker.C:
			due = true
		}
		b = w.queue.take(b.rows)
		if err := w.process(ctx, b, due); err != nil {
			return fmt.Errorf("store captured events: %w", err)
		}
	}
}

// process writes a batch. If a checkpoint is due, it does so even without events.
func (w *writer) process(ctx context.Context, b batch, due bool) error {
	if !due && !b.partial && b.counts.events == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	passedBarrier := b.end.lsn >= w.barrier.lsn
	if passedBarrier {
		b.end.micros = max(b.end.micros, w.barrier.micros)
	}
	if err := w.write(ctx, b); err != nil || b.partial {
		return err
	}
	w.checkpoint = b.end
	if w.captured != nil && b.counts.events > 0 {
		w.captured(b.counts.events, b.counts.unmappable)
	}
	if due && passedBarrier {
		return w.confirmDurable(ctx)
	}
	return nil
}

// write takes one round trip. The checkpoint and the commit are in the same message,
// so a relay that freezes cannot hold the lock that its successor needs.
func (w *writer) write(ctx context.Context, b batch) error {
	var begin, commit string
	if w.conn.TxStatus() == 'I' {
		begin = "begin;"
	}
	if !b.partial {
		commit = fmt.Sprintf("select outbox_capture_advance(%d, %d, %d, %d); commit", w.epoch, uint64(w.checkpoint.lsn), uint64(b.end.lsn), b.end.micros)
	}
	if len(b.rows) == 0 {
		return w.conn.Exec(ctx, begin+commit).Close()
	}
	_, err := w.conn.CopyFrom(ctx, &net.Buffers{[]byte(copyHeader), b.rows, []byte(copyTrailer)}, begin+copyStatement+commit)
	return err
}

// confirmDurable releases the log before the candidate, and chooses the next candidate.
// The stream has passed the barrier, and the server streams only what it has flushed and
// what the standbys in synchronized_standby_slots have received. The candidate's
// events therefore survive a crash or a failover.
func (w *writer) confirmDurable(ctx context.Context) error {
	w.confirmed.Store(max(w.confirmed.Load(), uint64(w.candidate)))
	results, err := w.conn.Exec(ctx, `select pg_catalog.concat(pg_current_wal_insert_lsn() - '0/0', ' ', (extract(epoch from now()) * 1000000)::bigint)`).ReadAll()
	if err != nil {
		return err
	}
	w.candidate = w.checkpoint.lsn
	_, err = fmt.Sscan(string(results[0].Rows[0][0]), (*uint64)(&w.barrier.lsn), &w.barrier.micros)
	return err
}
