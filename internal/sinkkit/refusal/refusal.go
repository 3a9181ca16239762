// Package refusal distinguishes an endpoint that refuses all work from one that refuses a single
// task or event. A refusal is a result that normally uses no attempt, such as HTTP status 503.
package refusal

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/sink"
)

const (
	// outageRows is the number of different rows whose consecutive refusals show an outage.
	outageRows = 3
	// recent is how long before a row's first refusal a success still shows that the endpoint works.
	recent = 10 * time.Second
	// maxHold limits how long the delay that one row requests applies to the rest of its group.
	maxHold = time.Hour
	// maxEntries limits the rows and the groups that a Tracker remembers.
	maxEntries = 10_000
)

// Allowance returns the number of free refusals of a row between which other rows succeed. It is
// highest for throttling, which also affects healthy rows at random.
func Allowance(class sink.Class) int {
	switch class {
	case sink.ClassAuth, sink.ClassNoTarget:
		return 0
	case sink.ClassThrottled:
		return 20
	}
	return 5
}

// Counted converts a refusal to a result that uses an attempt.
func Counted(r sink.Result) sink.Result {
	if r.Status = sink.Retry; r.Class != sink.ClassAuth && r.Class != sink.ClassNoTarget {
		r.Class = sink.ClassRefused
	}
	return r
}

// Tracker records the results of one endpoint. A group is a set of rows that can have an outage
// of its own, such as a task type. The zero value is ready, and safe for concurrent use.
type Tracker struct {
	served   atomic.Uint64
	servedAt atomic.Int64 // Unix nanoseconds
	tracking atomic.Bool  // a map has entries; otherwise a success needs no lock

	mu     sync.Mutex
	rows   map[string]*history
	groups map[string]*group
	doubts map[string]*doubts // by group
	// ambiguous has the groups with rows whose latest refusal had Refusal.Ambiguous.
	ambiguous map[string]*ambiguousRows
}

// history describes the consecutive refusals of a row.
type history struct {
	at       time.Time // of the last one; see Refusal.Interval
	served   uint64    // Tracker.served at that time
	bypassed int       // those that followed a success of another row
}

// group describes the refusals since the endpoint last responded to a row of the group.
type group struct {
	rows    []string // the first outageRows
	certain bool     // see Refusal.Certain
	stated  bool     // the latest refusal had Refusal.Stated
	lastRow string
	since   time.Time
	err     error
	expires time.Time // see Tracker.Outage
	pacing
}

func (g *group) down() bool { return g != nil && (g.certain || len(g.rows) >= outageRows) }

// Refusal is a request that the endpoint refused.
type Refusal struct {
	Row, Group string
	Result     sink.Result
	// Allowance is the number of free refusals; see the function of that name.
	Allowance int
	// Interval is the time within which a row's refusals count as one.
	Interval time.Duration
	// RetryDelay is the normal delay before the row is sent again.
	RetryDelay time.Duration
	// Pace makes an outage hold back the group; see Tracker.Held.
	Pace bool
	// Certain reports that the endpoint is known to refuse the whole group, so that its outage begins at once.
	Certain bool
	// Stated reports that a handler, whose endpoint works, asks to hold the whole group. The outage then
	// begins at once, unless there are doubts about the row. Only a success ends it.
	Stated bool
	// Ambiguous reports that an API gives this answer both for the account and for a single request, as with
	// status 402. The refusal counts if another row of the group has succeeded since this row's previous one.
	Ambiguous bool
}

// Verdict is the meaning of a refusal.
type Verdict struct {
	// Counts reports that the row is the cause, so that the refusal uses an attempt.
	Counts bool
	// Outage reports that the endpoint refuses the whole group, and Began that this refusal showed it.
	Outage, Began bool
	// Repeated reports that the group's previous refusal was of the same row.
	Repeated bool
	// Hold is how long throttling holds the group.
	Hold time.Duration
}

// Refused records a refusal.
func (t *Tracker) Refused(r Refusal) Verdict {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tracking.Store(true)
	r.Result.RetryAfter = min(r.Result.RetryAfter, maxHold)
	now, g := time.Now(), t.groups[r.Group]
	if r.Ambiguous && t.wasOvertaken(r, now) {
		return Verdict{Counts: true}
	}
	wasDown := g.down()
	holds := r.Stated && t.allowsHold(r, now, wasDown)
	if !wasDown && !r.Certain && !holds && t.bypassed(r, now) > r.Allowance {
		return Verdict{Counts: true}
	}
	if g == nil {
		g = &group{since: now}
		t.groups = put(t.groups, r.Group, g)
	}
	if !wasDown && !slices.Contains(g.rows, r.Row) {
		g.rows = append(g.rows, r.Row)
	}
	g.certain = g.certain || r.Certain || holds
	g.stated = r.Stated
	v := Verdict{Outage: g.down(), Began: g.down() && !wasDown, Repeated: g.lastRow == r.Row}
	g.lastRow, g.err, g.expires = r.Row, r.Result.Err, now.Add(max(r.Result.RetryAfter, r.RetryDelay)+time.Minute)
	g.paced = v.Outage && r.Pace
	if g.paced && (holds || !r.Stated) {
		v.Hold = g.delay(r, now, t.probeInterval())
	}
	return v
}

// bypassed adds a refusal to a row's history, and returns history.bypassed.
func (t *Tracker) bypassed(r Refusal, now time.Time) int {
	served, h := t.served.Load(), t.rows[r.Row]
	if h == nil {
		if served > 0 && now.Sub(time.Unix(0, t.servedAt.Load())) < recent {
			served-- // that success counts if the row is refused again
		}
		t.rows = put(t.rows, r.Row, &history{served: served, at: now})
		return 0
	}
	if now.Sub(h.at) < r.Interval {
		return h.bypassed
	}
	if served > h.served {
		h.bypassed++
	}
	h.served, h.at = served, now
	return h.bypassed
}

// put adds an entry. If the map is full, it first removes an arbitrary one.
func put[V any](m map[string]V, key string, value V) map[string]V {
	if m == nil {
		m = map[string]V{}
	}
	for other := range m {
		if len(m) < maxEntries {
			break
		}
		delete(m, other)
	}
	m[key] = value
	return m
}

// Response is a result other than a refusal.
type Response struct {
	Row, Group string
	Began      time.Time // of the request
	Success    bool
}

// Responded records a response, and reports whether it ends the group's outage. A response to a
// request that began before the refusals does not.
func (t *Tracker) Responded(r Response) (recovered bool) {
	if r.Success {
		t.served.Add(1)
		t.servedAt.Store(time.Now().UnixNano())
	}
	if !t.tracking.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.rows, r.Row)
	t.resolveAmbiguous(r)
	if d := t.doubts[r.Group]; d != nil {
		delete(d.rows, r.Row)
		if len(d.rows) == 0 {
			delete(t.doubts, r.Group)
		}
	}
	if g := t.groups[r.Group]; g != nil && !r.Began.Before(g.since) && (r.Success || !g.stated) {
		if recovered = g.down(); recovered {
			t.probeAll()
		}
		// The delay that the endpoint requested still applies.
		if *g = (group{since: time.Now(), pacing: pacing{throttledUntil: g.throttledUntil, unshared: g.unshared}}); !g.throttledUntil.After(g.since) {
			delete(t.groups, r.Group)
		}
	}
	t.tracking.Store(len(t.rows)+len(t.groups)+len(t.doubts)+len(t.ambiguous) > 0)
	return recovered
}

// Outage returns the start and the latest error of the longest outage, or a nil error. It omits
// groups without recent refusals, whose rows another process or an operator has resolved, and
// those that a handler holds.
func (t *Tracker) Outage() (since time.Time, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range t.groups {
		if g.down() && !g.stated && time.Now().Before(g.expires) && (err == nil || g.since.Before(since)) {
			since, err = g.since, g.err
		}
	}
	return since, err
}
