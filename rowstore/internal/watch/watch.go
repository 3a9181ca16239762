// Package watch polls a table, and wakes its relays when there may be work.
package watch

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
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
	// fullPollGap is the shortest time between polls that also read summary.changes, due and readOnly.
	fullPollGap = 250 * time.Millisecond

	// polledEvents is the number of pending events that a poll reads at most.
	polledEvents = 1000
)

// Watcher watches one table. It is safe for concurrent use.
type Watcher struct {
	o          *state.Outbox
	busy, idle time.Duration
	ids        idQuery                      // the rows that every poll reads
	ends       idQuery                      // replaces ids during a backlog, unless it is zero
	changes    string                       // the expression for summary.changes
	due        func(*state.Outbox) []string // the ranges of summary.due
	backlog    atomic.Bool                  // the last Fresh claim could not hold all pending rows
	claimed    atomic.Int64                 // the rows of all Fresh claims
}

// New returns a Watcher. busy and idle are its shortest and its longest interval.
func New(o *state.Outbox, busy, idle time.Duration) *Watcher {
	return &Watcher{o: o, busy: busy, idle: idle, ids: pendingEvents(o.Mapping, false, polledEvents), ends: backlogEnds(o.Mapping), due: dueEvents,
		changes: `coalesce((select changes from {sources} where source = ` + o.Literal(o.Source) + `), 0)`}
}

// Of returns a Watcher of tasks. Every poll reads the ranges in newest, and a full poll also those of due.
// Its longest interval is twice as long, which pays for the worker's own polls.
func (w *Watcher) Of(newest []string, due func(*state.Outbox) []string) *Watcher {
	return &Watcher{o: w.o, busy: w.busy, idle: 2 * w.idle, ids: idQuery{text: selectIDs(w.o.Mapping, newest)}, changes: `0`, due: due}
}

// SeesPastBacklog reports whether polls find new events behind any number of pending ones.
func (w *Watcher) SeesPastBacklog() bool { return w.ends.text != `` }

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
	slow := throttle{o: w.o}
	var polledFully time.Time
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
		if w.backlog.Load() && slow.within(slowPause*slow.took) {
			timer.Reset(p.wait)
			continue
		}
		if slow.postpones(ctx) {
			if slow.seesNewRow(ctx) {
				notify()
			}
			timer.Reset(p.wait)
			continue
		}
		began, full := time.Now(), time.Since(polledFully) >= fullPollGap
		if full {
			polledFully = began
		}
		seen, err := w.poll(ctx, p.previous, full)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if slow.record(began); p.observe(slow.polled, seen, slow.took, err) {
			notify()
		}
		timer.Reset(p.wait)
	}
}

// poll updates a summary with one statement. It replaces the connections when the server becomes
// read-only, because no new row appears on a former primary.
func (w *Watcher) poll(ctx context.Context, s summary, full bool) (summary, error) {
	wasReadOnly := s.readOnly
	s.ends = w.SeesPastBacklog() && (s.pending == polledEvents || s.ends && s.pending == 2*RangeRows)
	ids := w.ids
	if s.ends {
		ids = w.ends
	}
	dest, more := []any{&s.lastID, &s.pending, &s.checksum}, ``
	if full {
		dest = append(dest, &s.changes, &s.due, &s.readOnly)
		more = `, ` + w.changes + `, ` + checksumOf(w.o.Mapping, w.due(w.o)) + `, ` + sqldb.ReadOnlyExpression(w.o.Kind())
	}
	err := w.o.Background.Row(ctx, dest, summaryQuery(w.o.Mapping, ids.text, more), ids.args...)
	if s.readOnly && !wasReadOnly {
		w.o.Background.DiscardIdle(ctx)
	}
	s.resends = w.o.Revisions.Resends()
	return s, err
}

// summary is the result of one poll.
type summary struct {
	lastID   int64 // the highest integer ID, because many waiting rows can precede a new row
	changes  int64 // counts operator actions
	resends  int64
	pending  int   // the number of the first pending rows
	checksum int64 // of their IDs
	due      int64 // a checksum of other rows that are due
	readOnly bool
	ends     bool // pending and checksum describe Watcher.ends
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
		before.lastID, before.pending, before.checksum = seen.lastID, 0, 0
	}
	p.previous, p.begun, p.skipped = seen, true, false
	// The last pending rows disappear when a relay claims or settles them.
	changed := seen != before && (seen.pending > 0 || seen.lastID != before.lastID || seen.changes != before.changes ||
		seen.resends != before.resends || seen.due != before.due && seen.due != 0)
	if seen.ends { // the number of rows is constant
		before.pending = seen.pending
	}
	var arrivals int64
	if changed && !first {
		arrivals = max(1, seen.lastID-before.lastID, int64(seen.pending-before.pending))
	}
	p.pacer.Observe(now, arrivals)
	p.wait = max(p.pacer.Interval(), min(pollPause*took, maxThrottle, p.idle))
	return first || changed
}
