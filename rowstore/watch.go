package rowstore

import (
	"context"
	"database/sql"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// Watch implements store.Watcher. It polls the first pending rows, at an interval between
// BusyPoll and IdlePoll that follows the arrival rate.
func (s *Store) Watch(ctx context.Context, notify func()) error {
	p := poller{cfg: &s.cfg, pacer: storekit.NewPollPacer(s.cfg.BusyPoll, s.cfg.IdlePoll)}
	timer := time.NewTimer(0)
	defer timer.Stop()
	query, args := s.watchSQL()
	var looked time.Time
	var took time.Duration
	var newest sql.NullString
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
		}
		if s.more.Load() && time.Since(looked) < min(calmer*took, slowest) {
			timer.Reset(p.wait)
			continue
		}
		if time.Since(looked) < min(calm*took, slowest) {
			var row sql.NullString
			asked := time.Now()
			if err := s.aside.row(ctx, []any{&row}, s.newestSQL()); err == nil && row != newest {
				newest = row
				notify()
			}
			timer.Reset(min(max(p.wait, calm*time.Since(asked)), slowest))
			continue
		}
		var at sight
		began := time.Now()
		err := s.aside.row(ctx, []any{&at.last, &at.changes, &at.some, &at.sum}, query, args...)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		at.changes += s.resends.Load()
		looked = time.Now()
		took = looked.Sub(began)
		if p.observe(looked, at, took, s.work.take(), err) {
			notify()
		}
		timer.Reset(p.wait)
	}
}

// slowest is how far looks that take long are apart at most.
const slowest = 10 * time.Second

// newestSQL is the row that was written last, as far as an index tells. Where looks take long, as in a
// table that keeps all its rows and says of none that it was sent, it is asked for in between.
func (s *Store) newestSQL() string {
	e := s.events
	switch {
	case e.id.class == integer:
		return `select max(` + e.col(e.ID) + `) from ` + e.table
	case e.CreatedAt != "":
		return `select max(` + e.col(e.CreatedAt) + `) from ` + e.table
	}
	return `select null`
}

// watchSQL sees what was committed by what the first pending rows are, and what
// operators did by its number.
func (s *Store) watchSQL() (string, []any) {
	e := s.events
	from, args := e.firstPending(pendingQuery{where: e.undelayed(), stored: true}, 1000)
	last := `0`
	if e.id.class == integer { // there may be many in front of it that wait
		last = `coalesce((select max(` + e.col(e.ID) + `) from ` + e.table + `), 0)`
	}
	return `select ` + last + `, coalesce((select changes from {sources} where source = ?), 0), count(*), ` + e.sum + `
		from (select ` + e.col(e.ID) + ` as x from ` + from + `) w`, append([]any{e.source}, args...)
}

// sight is what one look has seen.
type sight struct {
	last, changes int64
	some          int
	sum           int64
}

// poller looks for commits, ever more rarely while there are none.
type poller struct {
	cfg    *Config
	before sight
	begun  bool
	pacer  storekit.PollPacer
	wait   time.Duration
}

// calm is how many times as long as a look takes there is none, as it costs the database
// something; calmer, the same while there is more than the last claim could hold: whoever has
// it reads on without being told.
const (
	calm   = 9
	calmer = 49
)

// rest is the same for claims and commits: each has a dozen statements and up to three
// transactions, for one row as for thousands. While much is written there are fewer of
// them, with more rows.
const rest = 3

// maxThrottle limits how far expensive polls and claims lengthen the interval.
const maxThrottle = 50 * time.Millisecond

// observe records a poll and reports whether the leases should read. took is the duration
// of the poll, and worked that of the claims and commits since the previous one.
func (p *poller) observe(now time.Time, at sight, took, worked time.Duration, err error) bool {
	if err != nil {
		p.wait = p.cfg.IdlePoll
		return true // the next claim reports the error
	}
	before, first := p.before, !p.begun
	p.before, p.begun = at, true
	// The last pending rows disappear when a relay claims or settles them.
	changed := at != before && (at.some > 0 || at.last != before.last || at.changes != before.changes)
	var arrivals int64
	if changed && !first {
		arrivals = max(1, at.last-before.last, int64(at.some-before.some))
	}
	p.pacer.Observe(now, arrivals)
	p.wait = max(p.pacer.Interval(), min(max(calm*took, rest*worked), maxThrottle, p.cfg.IdlePoll))
	return first || changed
}

func hasFreshClaim(p store.CommitParams) bool {
	return slices.ContainsFunc(p.Start, func(c *store.Claim) bool { return c.Kind == store.Fresh }) ||
		slices.ContainsFunc(p.Settle, func(s store.Settlement) bool { return s.Claim.Kind == store.Fresh })
}

// work adds up the time spent on Fresh claims and their commits. Due claims do not count: polling
// less often would not make them cheaper, and a redrive would delay new events.
type work struct {
	mu    sync.Mutex
	under int // way
	since time.Time
	sum   time.Duration
}

func (w *work) begin() (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.under == 0 {
		w.since = time.Now()
	}
	w.under++
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.under--; w.under == 0 {
			w.sum += time.Since(w.since)
		}
	}
}

// take is what there was since it was called last.
func (w *work) take() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	sum := w.sum
	w.sum = 0
	if w.under > 0 {
		now := time.Now()
		sum += now.Sub(w.since)
		w.since = now
	}
	return sum
}
