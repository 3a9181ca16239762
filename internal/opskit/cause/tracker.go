package cause

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Failures beyond these limits are not tracked.
	maxRows   = 20_000
	maxSeries = 100

	// ExampleRows is the most rows that a Series names.
	ExampleRows = 3

	// A row can end without this process learning of it: an operator skips it, or another
	// process takes it over. It is forgotten when its next attempt is overdue by this much.
	overdue = 5 * time.Minute
)

// Failure is one unsuccessful delivery that will be repeated.
type Failure struct {
	Row, Class, Message, Hint string
	// InMemory reports that the process retries the row itself, so the database has no
	// record of the error.
	InMemory bool
	// Counted reports that the failure used an attempt.
	Counted bool
	// Due is the least time until the next attempt.
	Due time.Duration
}

// Series describes the undelivered rows whose latest failures have the same ID.
type Series struct {
	ID string
	// Class, Error, Hint and Counted describe the latest failure. Error is a Summary.
	Class, Error, Hint string
	Counted            bool
	// First and Last are the times of the first and the latest failure.
	First, Last    time.Duration
	Rows, InMemory int
	// Unsent counts the InMemory rows whose latest error satisfies IsUnsent.
	Unsent int
	// Examples are some of the rows that are retried in memory. They were sent, unless all are Unsent.
	Examples []string
}

// Tracker follows rows from their first failure until they are finished. Times are readings
// of the caller's monotonic clock. The zero value is ready to use, and safe for concurrent use.
type Tracker struct {
	active atomic.Bool

	mu     sync.Mutex
	series map[string]*Series
	rows   map[string]trackedRow
}

type trackedRow struct {
	series   *Series
	inMemory bool
	unsent   bool
	failedAt time.Duration
	due      time.Duration
}

// Active reports whether any row is tracked. It takes no lock.
func (t *Tracker) Active() bool { return t.active.Load() }

// Fail records a failure. It replaces the row's previous one.
func (t *Tracker) Fail(f Failure, now time.Duration) {
	id, summary := ID(f.Message), Summary(f.Message)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.series == nil {
		t.series, t.rows = map[string]*Series{}, map[string]trackedRow{}
	}
	s := t.series[id]
	if _, known := t.rows[f.Row]; !known && len(t.rows) >= maxRows || s == nil && len(t.series) >= maxSeries {
		t.remove(f.Row)
		return
	}
	if s == nil {
		s = &Series{ID: id, First: now}
		t.series[id] = s
	}
	s.Class, s.Error, s.Hint, s.Counted, s.Last = f.Class, summary, cmp.Or(f.Hint, s.Hint), f.Counted, now
	s.Rows++ // before the removal, so that the series of a single row continues
	t.remove(f.Row)
	t.rows[f.Row] = trackedRow{series: s, inMemory: f.InMemory, unsent: IsUnsent(f.Message), failedAt: now, due: f.Due}
	t.active.Store(true)
}

// Finish records that a row was delivered, or will not be retried by this process.
func (t *Tracker) Finish(row string) {
	if !t.Active() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(row)
}

func (t *Tracker) remove(row string) {
	r, known := t.rows[row]
	if !known {
		return
	}
	delete(t.rows, row)
	if r.series.Rows--; r.series.Rows == 0 {
		delete(t.series, r.series.ID)
	}
	t.active.Store(len(t.rows) > 0)
}

// Series returns the current series, the one with the most rows first.
func (t *Tracker) Series(now time.Duration) []Series {
	if !t.Active() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.series {
		s.InMemory, s.Unsent, s.Examples = 0, 0, nil
	}
	unsentExample := map[*Series]string{}
	for row, r := range t.rows {
		if r.inMemory { // during an outage, only one of these rows is sent at a time
			r.failedAt = r.series.Last
		}
		switch {
		case now-r.failedAt-overdue > r.due:
			t.remove(row)
		case r.inMemory && r.unsent:
			r.series.InMemory++
			r.series.Unsent++
			unsentExample[r.series] = row
		case r.inMemory:
			if r.series.InMemory++; len(r.series.Examples) < ExampleRows {
				r.series.Examples = append(r.series.Examples, row)
			}
		}
	}
	all := make([]Series, 0, len(t.series))
	for _, s := range t.series {
		if s.Examples == nil && s.Unsent > 0 {
			s.Examples = []string{unsentExample[s]}
		}
		all = append(all, *s)
	}
	slices.SortFunc(all, func(a, b Series) int { return cmp.Or(cmp.Compare(b.Rows, a.Rows), cmp.Compare(a.ID, b.ID)) })
	return all
}

// Latest returns the class and summary of the most recent failure of a tracked row.
func (t *Tracker) Latest() (class, summary string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var latest *Series
	for _, s := range t.series {
		if latest == nil || s.Last > latest.Last {
			latest = s
		}
	}
	if latest == nil {
		return "", "", false
	}
	return latest.Class, latest.Error, true
}
