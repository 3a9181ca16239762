package refusal

import "time"

// doubts has the rows of a group whose handlers have asked to hold it. It distinguishes a request that is
// always refused, such as an oversized one, from those that wait for a quota. Both are refused while others
// succeed, but only the latter succeed later. The first such success therefore discards all doubts.
type doubts struct {
	succeeded time.Time // the start of the latest successful request
	rows      map[string]doubt
}

type doubt struct {
	refused   time.Time
	overtaken int // how often it was refused again after another row had succeeded
}

// allowsHold records a refusal with Refusal.Stated, and reports whether it holds the group. It requires t.mu.
func (t *Tracker) allowsHold(r Refusal, now time.Time, wasDown bool) bool {
	d := t.doubts[r.Group]
	if d == nil {
		d = &doubts{}
		t.doubts = put(t.doubts, r.Group, d)
	}
	row, known := d.rows[r.Row]
	if known && d.succeeded.After(row.refused) {
		row.overtaken++
	}
	row.refused = now
	d.rows = put(d.rows, r.Row, row)
	// A refused row waits behind the others, so under a quota many rows are overtaken once. They can begin a hold, but not prolong it.
	return row.overtaken == 0 || row.overtaken == 1 && len(d.rows) > 1 && !wasDown
}

// Accepted records that a row has succeeded, or that its work continues elsewhere. It affects only
// groups that had Refusal.Stated. deferred reports that the row was refused before, in any process.
func (t *Tracker) Accepted(r Response, deferred bool) {
	if !t.tracking.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[r.Group]; g != nil && g.stated && !r.Began.Before(g.since) {
		g.paced, g.probeAt = false, time.Time{}
	}
	d := t.doubts[r.Group]
	if d == nil {
		return
	}
	if _, known := d.rows[r.Row]; known || deferred {
		delete(t.doubts, r.Group)
	} else if r.Success && r.Began.After(d.succeeded) {
		d.succeeded = r.Began
	}
}
