package pgstore

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit"
)

// Watch implements store.Watcher. It polls the ID sequence and the current snapshot, at an
// interval between BusyPoll and IdlePoll that follows the arrival rate. It ignores
// transactions that cannot have inserted an event, and reads no table except for previews.
func (s *Store) Watch(ctx context.Context, notify func()) error {
	p := &poller{db: s.database, log: s.log, notify: notify, pacer: storekit.NewPollPacer(s.cfg.BusyPoll, s.cfg.IdlePoll)}
	p.poll(ctx)
	if s.cfg.Doorbell {
		return doorbell{p}.watch(ctx)
	}
	return p.run(ctx)
}

// run polls until ctx ends.
func (p *poller) run(ctx context.Context) error {
	for p.wait(ctx) == nil {
		p.step(ctx)
	}
	return ctx.Err()
}

// poller runs the queries of Watch.
type poller struct {
	db      *database
	log     *eventLog
	notify  func()
	pacer   storekit.PollPacer
	commits commitDetector
	steps   int // until the next query, or 0 unless events arrive steadily
	failed  bool
}

// steadySteps is the number of steps per query while events arrive steadily.
const steadySteps = 16

// wait sleeps until the next step is due, or ctx ends.
func (p *poller) wait(ctx context.Context) error {
	interval := p.pacer.Interval()
	if delay, steady := p.pacer.SteadyInterval(); steady && p.steps > 0 {
		interval = max(interval, delay*2/3) // spans more than one event, so that few claims are empty
	}
	if p.failed {
		interval = p.db.cfg.IdlePoll
	}
	select {
	case <-ctx.Done():
	case <-time.After(interval):
	}
	return ctx.Err()
}

// step signals new events. While they arrive steadily, the leases' reads serve as the poll, and
// only an occasional query measures the rate.
func (p *poller) step(ctx context.Context) {
	if exhausted := p.log.exhausted.Swap(false); p.steps > 1 && !exhausted {
		p.steps--
		p.notify()
		return
	}
	p.steps = 0
	p.poll(ctx)
}

// poll queries the database once. It reports whether the sequence has advanced.
func (p *poller) poll(ctx context.Context) (advanced bool) {
	state, err := p.query(ctx)
	if p.failed = err != nil; p.failed {
		p.commits = commitDetector{} // the server may have restarted
		p.notify()                   // the next claim reports the error
		return false
	}
	arrivals, committed := p.commits.observe(state)
	if committed {
		p.notify()
	}
	p.observe(arrivals)
	if _, steady := p.pacer.SteadyInterval(); committed && steady { // a bulk insert also advances the sequence, but has nothing to read yet
		p.steps = steadySteps
	}
	return arrivals > 0
}

// query reads the state of the writers. While events keep arriving, the same round trip also reads
// the next preview of a session, which then does not delay the claims.
func (p *poller) query(ctx context.Context) (writerState, error) {
	p.log.polledPreview.Store(nil) // it would lack the events that this poll announces
	next := p.log.nextPreview.Load()
	if next == nil || !p.pacer.Active() {
		return p.db.writerState(ctx, nil)
	}
	polled := *next
	state, err := p.db.writerState(ctx, &polled)
	if err != nil || len(polled.Events) > 0 {
		p.log.nextPreview.CompareAndSwap(next, nil) // no poll repeats it, even if the session has ended
	}
	if err == nil && len(polled.Events) > 0 {
		p.log.polledPreview.Store(&polled)
	}
	return state, err
}

func (p *poller) observe(arrivals int64) {
	p.pacer.Observe(time.Now(), arrivals) //nolint:forbidigo // an interval in this process
}

// writerState is what one poll learns about the writers.
type writerState struct {
	lastID  int64 // the highest ID that the sequence has returned
	snap    snapshot
	nextXID uint64 // the transactions that obtained those IDs have lower transaction IDs
}

// writerStateSQL evaluates age() after it has read the sequence. A snapshot does not list
// running transactions from its xmax on, but the age of xmax is their number.
const writerStateSQL = `
	select case when is_called then last_value else last_value - 1 end, pg_current_snapshot()::text,
		age(pg_snapshot_xmax(pg_current_snapshot())::xid)
	from outbox_events_id_seq`

// writerState also fills a preview, in a later snapshot, unless that is nil.
func (db *database) writerState(ctx context.Context, p *preview) (state writerState, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var text string
	var unlisted int32
	var b pgx.Batch
	b.Queue(writerStateSQL).QueryRow(func(r pgx.Row) error { return r.Scan(&state.lastID, &text, &unlisted) })
	if p != nil {
		p.queue(db, &b)
	}
	if err := db.pool.SendBatch(ctx, &b).Close(); err != nil {
		return state, err
	}
	state.snap, err = parseSnapshot(text)
	state.nextXID = state.snap.xmax + uint64(max(0, unlisted))
	return state, err
}

// commitDetector decides from successive polls whether an event may have been committed.
// Only a transaction that was running when the sequence last advanced can still commit one,
// because the default of tx_id assigns a transaction ID before that of id is evaluated.
// Rows that bypass the column defaults can escape it; the relay's safety poll finds those.
type commitDetector struct {
	started bool
	last    writerState
	horizon uint64 // nextXID when the sequence last advanced
}

// observe returns the number of IDs assigned since the last poll, and whether a possible writer has finished.
func (d *commitDetector) observe(now writerState) (arrivals int64, committed bool) {
	before, first := d.last, !d.started
	d.last, d.started = now, true
	if first || now.lastID != before.lastID {
		d.horizon = now.nextXID
	}
	if first {
		return 0, true
	}
	if now.lastID != before.lastID {
		arrivals = max(1, now.lastID-before.lastID)
	}
	return arrivals, unfinishedBelow(now.snap, d.horizon) != unfinishedBelow(before.snap, d.horizon)
}

// unfinishedBelow counts the transactions below horizon that a snapshot does not see as finished.
func unfinishedBelow(s snapshot, horizon uint64) uint64 {
	n := horizon - min(horizon, s.xmax)
	for _, xid := range s.xip {
		if xid < horizon {
			n++
		}
	}
	return n
}
