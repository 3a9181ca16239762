package delivery

import (
	"slices"
	"sync"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// tracker remembers what a lease has read and not yet settled. It does not use the database, and
// nothing is lost with it. Its methods are the operations that involve more than one of its parts.
type tracker struct {
	// mu guards the fields below and the claims in them. It is never held during a query.
	mu      sync.Mutex
	claims  openClaims
	skipped skippedRows
	omitted omittedKeys
	bursts  bursts
	recent  *recentChanges // nil unless a claim is being read
}

// recentChanges are the changes that commits make while a claim is read. The claim's queries can
// show the table before such a commit, whereas the tracker shows the state after it.
type recentChanges struct {
	released map[mapping.SortKey]bool // rows that are no longer claimed
	paused   map[string]bool          // keys with an event that was not delivered
}

func newTracker() *tracker {
	return &tracker{claims: newOpenClaims(), skipped: newSkippedRows(), omitted: omittedKeys{}, bursts: bursts{}}
}

// beginRead collects recentChanges until end is called.
func (t *tracker) beginRead() (end func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent = &recentChanges{released: map[mapping.SortKey]bool{}, paused: map[string]bool{}}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.recent = nil
	}
}

// idle reports whether nothing is claimed.
func (t *tracker) idle() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.claims.empty()
}

// hasExclusive reports whether an open claim forbids other Fresh claims.
func (t *tracker) hasExclusive() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.claims.fresh, func(c *claim) bool { return c.Exclusive })
}

// forgottenClaims returns the forgotten claims whose rows are still marked.
func (t *tracker) forgottenClaims() []*claim {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.claims.forgotten)
}

// forget undoes a claim that was not started. The Fresh claims after a Fresh one are undone too.
func (t *tracker) forget(c *claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.settled || c.started {
		return
	}
	for _, removed := range slices.Backward(t.claims.removeFrom(c)) {
		t.undo(removed)
	}
}

// abandon undoes a claim that could not be read completely.
func (t *tracker) abandon(c *claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.undo(c)
}

// The callers of the remaining methods hold mu.

// undo releases all rows of a claim that will not be sent.
func (t *tracker) undo(c *claim) {
	for _, key := range c.burstKeys {
		t.bursts.end(key)
	}
	for i := range c.rows {
		t.bursts.end(c.rows[i].Record.Key)
		t.releaseRow(c.rows[i].Key)
	}
	if c.marked {
		t.claims.forgotten = append(t.claims.forgotten, c)
	}
	c.settled = true
}

// unavailable reports whether a row is claimed, was claimed when the current read began, or belongs
// to another lease.
func (t *tracker) unavailable(row mapping.SortKey) bool {
	return t.claims.hasRow(row) || t.recent.released[row] || t.skipped.inOtherLane(row)
}

// claimRow adds a row to a claim.
func (t *tracker) claimRow(c *claim, r *state.Row) {
	c.add(r)
	t.claims.addRow(r.Key, r.Record.Key)
	t.skipped.remove(r.Key)
}

// releaseRow records that a claimed row has an outcome, or will not be sent.
func (t *tracker) releaseRow(row mapping.SortKey) {
	key, claimed := t.claims.removeRow(row)
	if claimed && t.recent != nil {
		t.recent.released[row] = true
	}
	if key != "" && !t.claims.hasKey(key) {
		t.bursts.endIfEmpty(key)
	}
}

// pauseKey stops claiming a key after one of its events was not delivered, until none of its rows
// is claimed. Its remaining rows are then read from the table again, in order.
func (t *tracker) pauseKey(key string) {
	if key == "" {
		return
	}
	t.bursts.end(key)
	t.claims.pause(key)
	if t.recent != nil {
		t.recent.paused[key] = true
	}
}

// dropRows removes rows that will not be sent from a claim. A claim without rows is closed.
func (t *tracker) dropRows(c *claim, dropped map[mapping.SortKey]bool) {
	n := 0
	for i := range c.rows {
		r := &c.rows[i]
		if dropped[r.Key] {
			t.releaseRow(r.Key)
			t.pauseKey(r.Record.Key)
			continue
		}
		if n < i {
			c.rows[n], c.Records[n] = *r, c.Records[i]
		}
		n++
	}
	if c.rows, c.Records = c.rows[:n], c.Records[:n]; n == 0 {
		t.claims.settle(c)
	}
}
