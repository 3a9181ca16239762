// Package watch polls a table, and wakes its relays when there may be work.
package watch

import (
	"context"
	"database/sql"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// pollPause is the pause after a query, as a multiple of its duration, which limits the load on
	// the database. slowPause applies during a backlog, when relays read on without a signal.
	pollPause = 9
	slowPause = 49

	// maxThrottle limits how far expensive polls lengthen the interval.
	maxThrottle = 50 * time.Millisecond
	// maxPollGap limits the time between slow polls.
	maxPollGap = 10 * time.Second
)

// Watcher watches one table. It is safe for concurrent use.
type Watcher struct {
	o          *state.Outbox
	busy, idle time.Duration
	from       string // the part of a query after FROM that selects the polled rows
	args       []any
	backlog    atomic.Bool  // the last Fresh claim could not hold all pending rows
	claimed    atomic.Int64 // the rows of all Fresh claims
}

// New returns a Watcher. busy and idle are its shortest and its longest interval.
func New(o *state.Outbox, busy, idle time.Duration) *Watcher {
	from, args := o.Where.FirstPending(mapping.PendingQuery{Where: o.Where.Undelayed() + o.Where.Aged, Stored: true}, 1000)
	return &Watcher{o: o, busy: busy, idle: idle, from: from, args: args}
}

// Of returns a Watcher that polls other rows than the first pending ones. from is the part of a query after FROM.
// Its longest interval is twice as long, which pays for the worker's own polls.
func (w *Watcher) Of(from string) *Watcher {
	return &Watcher{o: w.o, busy: w.busy, idle: 2 * w.idle, from: from}
}

// Claimed records the result of a Fresh claim.
func (w *Watcher) Claimed(rows int, more bool) {
	w.claimed.Add(int64(rows))
	w.backlog.Store(more)
}

// Watch implements store.Watcher. It polls the first pending rows, at an interval that follows the
// arrival rate. During a steady stream of events, it signals without polling.
func (w *Watcher) Watch(ctx context.Context, notify func()) error {
	p := newPoller(w.busy, w.idle)
	claimed := w.claimed.Load()
	timer := time.NewTimer(0)
	defer timer.Stop()
	query, args := summaryQuery(w.o.Mapping, w.from, w.args)
	var polled, nextNewest time.Time
	var took, lastTook time.Duration
	var newest sql.NullString
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
		rows := w.claimed.Load() - claimed
		if claimed += rows; !w.backlog.Load() && p.skip(time.Now(), rows) {
			notify()
			timer.Reset(p.wait)
			continue
		}
		if w.backlog.Load() && time.Since(polled) < min(slowPause*took, maxPollGap) {
			timer.Reset(p.wait)
			continue
		}
		began := time.Now()
		if began.Sub(polled) < min(pollPause*took, maxPollGap) {
			if !began.Before(nextNewest) { // without an index, this query is slow too, and must not postpone the poll
				var row sql.NullString
				if err := w.o.Background.Row(ctx, []any{&row}, newestQuery(w.o.Mapping)); err == nil && row != newest {
					newest = row
					notify()
				}
				nextNewest = time.Now().Add(min(pollPause*time.Since(began), maxPollGap))
			}
			timer.Reset(p.wait)
			continue
		}
		var seen summary
		err := w.o.Background.Row(ctx, []any{&seen.lastID, &seen.changes, &seen.pending, &seen.checksum}, query, args...)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		seen.changes += w.o.Revisions.Resends()
		polled = time.Now()
		took, lastTook = min(polled.Sub(began), lastTook), polled.Sub(began) // one slow poll does not show a slow query
		if p.observe(polled, seen, took, err) {
			notify()
		}
		timer.Reset(p.wait)
	}
}

// newestQuery selects a value of the newest row, as far as an index shows it. It runs between polls
// that are slow, as in a table that keeps all rows and has no status.
func newestQuery(m *mapping.Mapping) string {
	switch {
	case m.IDColumn.Class == sqldb.Integer:
		return `select max(` + m.Quote(m.ID) + `) from ` + m.Quoted
	case m.CreatedAt != "":
		return `select max(` + m.Quote(m.CreatedAt) + `) from ` + m.Quoted
	}
	return `select null`
}

// summary is the result of one poll.
type summary struct {
	lastID   int64 // the highest integer ID, because many waiting rows can precede a new row
	changes  int64 // counts operator actions and resends
	pending  int   // the number of the first pending rows
	checksum int64 // of their IDs
}

// checksums has, for each database, an aggregate of the IDs in column x.
var checksums = map[outrider.Dialect]string{
	outrider.MySQL:    `cast(coalesce(bit_xor(crc32(x)), 0) as signed)`,
	outrider.Postgres: `coalesce(bit_xor(hashtextextended(x::text, 0)), 0)`,
	outrider.SQLite:   `coalesce(sum(length(x) + unicode(substr(x, -1))), 0)`,
}

func summaryQuery(m *mapping.Mapping, from string, args []any) (string, []any) {
	lastID := `0`
	if m.IDColumn.Class == sqldb.Integer {
		lastID = `coalesce((` + newestQuery(m) + `), 0)`
	}
	return `select ` + lastID + `, coalesce((select changes from {sources} where source = ?), 0), count(*), ` + checksums[m.Kind()] + `
		from (select ` + m.Quote(m.ID) + ` as x from ` + from + `) w`, append([]any{m.Source}, args...)
}

// poller compares consecutive polls, and lengthens the interval while nothing is committed.
type poller struct {
	idle     time.Duration
	pacer    storekit.PollPacer
	previous summary
	begun    bool
	skipped  bool          // since previous
	wait     time.Duration // until the next poll
}

func newPoller(busy, idle time.Duration) *poller {
	return &poller{idle: idle, pacer: storekit.NewPollPacer(busy, idle)}
}

// skip reports whether events arrive so often that the next claim can take the place of a poll.
// claimed is the number of rows that were claimed since the previous call. The interval then spans
// about two events, so that few claims are empty.
func (p *poller) skip(now time.Time, claimed int64) bool {
	if p.skipped {
		p.pacer.Observe(now, claimed)
	} else if claimed == 0 { // the polls have counted the arrivals, but the rows may be another relay's
		return false
	}
	wait, steady := p.pacer.SteadyInterval()
	if steady {
		p.skipped, p.wait = true, wait
	}
	return steady
}

// observe records a poll and reports whether the leases should read. took is its duration.
func (p *poller) observe(now time.Time, seen summary, took time.Duration, err error) bool {
	if err != nil {
		p.wait, p.begun, p.skipped = p.idle, p.begun && !p.skipped, false
		return true // the next claim reports the error
	}
	before, first := p.previous, !p.begun
	if p.skipped { // the claims have counted the arrivals, and any pending row can be new
		before = summary{lastID: seen.lastID, changes: before.changes}
	}
	p.previous, p.begun, p.skipped = seen, true, false
	// The last pending rows disappear when a relay claims or settles them.
	changed := seen != before && (seen.pending > 0 || seen.lastID != before.lastID || seen.changes != before.changes)
	var arrivals int64
	if changed && !first {
		arrivals = max(1, seen.lastID-before.lastID, int64(seen.pending-before.pending))
	}
	p.pacer.Observe(now, arrivals)
	p.wait = max(p.pacer.Interval(), min(pollPause*took, maxThrottle, p.idle))
	return first || changed
}
