package refusal

import "time"

// ambiguousRows has the rows of a group that were refused with Refusal.Ambiguous. While an account has a
// problem, no request succeeds, so none of their refusals counts. A declined card is refused between successes.
type ambiguousRows struct {
	succeeded time.Time            // the start of the group's latest successful request
	refused   map[string]time.Time // by row
}

// wasOvertaken records a refusal, and reports whether a request that began after the row's previous one has succeeded. It requires t.mu.
func (t *Tracker) wasOvertaken(r Refusal, now time.Time) bool {
	a := t.ambiguous[r.Group]
	if a == nil {
		a = &ambiguousRows{}
		t.ambiguous = put(t.ambiguous, r.Group, a)
	}
	previous, known := a.refused[r.Row]
	a.refused = put(a.refused, r.Row, now)
	return known && a.succeeded.After(previous)
}

// resolveAmbiguous records a response. It requires t.mu.
func (t *Tracker) resolveAmbiguous(r Response) {
	a := t.ambiguous[r.Group]
	if a == nil {
		return
	}
	if r.Success && r.Began.After(a.succeeded) {
		a.succeeded = r.Began
	}
	delete(a.refused, r.Row)
	if len(a.refused) == 0 {
		delete(t.ambiguous, r.Group)
	}
}
