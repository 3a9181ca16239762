package rowstore

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// lease is what a session knows of a lease that it holds. What matters is in the
// database; here is what has been read of it and not been settled.
type lease struct {
	store.Lease
	st  *Store
	ses *session

	// writing serialises what writes to the database under the lease.
	writing sync.Mutex
	writes  storekit.WriteTracker

	// highestID is the highest row ID that was claimed or has a delivery record; see reportRequeued.
	highestID atomic.Int64

	// mu guards the rest, and is held for work in memory only.
	mu     sync.Mutex
	claims int64               // number of the last claim
	open   []*claim            // Fresh ones that were handed out and not settled, in order
	dues   map[*claim]struct{} // Due ones
	asides map[*claim]struct{} // settled but for slow rows
	hand   map[place]string    // rows that were handed out and have no outcome, with their keys
	keys   map[string]int      // how many of them a key has

	// Rows that wait in the table for another reason: they are known by their ids, so
	// that they are not read again and again. Of keys that are held back, or rest;
	// and of others' lanes.
	passed map[place]passed
	others map[place]struct{}
	tidied int // how many they were when they were last looked through
	anew   time.Time

	// stopped keys rest until nothing of them is in hand: what is would be overtaken.
	stopped map[string]struct{}
	// bursts are keys of which more was there than their share. They come as Due
	// claims until nothing is left.
	bursts map[string]*burst

	forgot []*claim // that have marked rows
	looks  *look    // a claim is being read
}

// passed is a row that was passed over.
type passed struct {
	key string
	in  *burst // where it waits; nil: in the table alone
}

// burst is what is left of a key, in order.
type burst struct {
	rows   []place
	served int64 // number of the claim that it was last part of
}

func (b *burst) add(id place) {
	i, _ := slices.BinarySearch(b.rows, id)
	b.rows = slices.Insert(b.rows, i, id)
}

// pass notes that a row is passed over. Called with mu held.
func (l *lease) pass(id place, key string) {
	if xs := l.looks.read; xs.heads[key].isolated() && xs.blocks(key, id) {
		delete(l.bursts, key) // a burst would overtake the isolated row once that is restored
	}
	b := l.bursts[key]
	if b != nil {
		b.add(id)
	}
	l.passed[id] = passed{key, b}
}

// look is what commits have changed while a claim is read: its queries may be from
// before, and the memory is from after.
type look struct {
	ended   map[place]struct{}  // rows that have an outcome
	touched map[string]struct{} // keys of which something did not get through
	read    *exceptions         // as the claim has read them
}

// claim is the driver's part of a store.Claim.
type claim struct {
	l       *lease
	claim   *store.Claim
	no      int64
	rows    []row
	bursts  []string // that it has found
	sort    int      // of its rows
	bytes   int
	share   map[string]int
	marked  bool // others see that its rows, or some of them, are in hand
	started bool
	settled bool
	left    int // slow rows, once it is settled
}

func newLease(ses *session) *lease {
	return &lease{
		st: ses.st, ses: ses,
		dues: map[*claim]struct{}{}, asides: map[*claim]struct{}{}, hand: map[place]string{}, keys: map[string]int{},
		passed: map[place]passed{}, others: map[place]struct{}{}, stopped: map[string]struct{}{}, bursts: map[string]*burst{},
	}
}

func (l *lease) newClaim(kind store.Kind) *claim {
	c := &claim{l: l, claim: &store.Claim{Lease: l.Lease, Kind: kind}, share: map[string]int{}}
	c.claim.Driver = c
	return c
}

// rests reports whether nothing is in hand.
func (l *lease) rests() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.open)+len(l.dues)+len(l.asides) == 0
}

// begin has commits note what they change, until end.
func (l *lease) begin() (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.looks = &look{ended: map[place]struct{}{}, touched: map[string]struct{}{}}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.looks = nil
	}
}

// take notes that a row is handed out. Called with mu held.
func (l *lease) take(r *row) {
	l.hand[r.at] = r.rec.Key
	delete(l.passed, r.at)
	if r.rec.Key != "" {
		l.keys[r.rec.Key]++
	}
}

// letGo notes that a row has an outcome, or was never sent. Called with mu held.
func (l *lease) letGo(id place) {
	key, ok := l.hand[id]
	if !ok {
		return
	}
	delete(l.hand, id)
	if l.looks != nil {
		l.looks.ended[id] = struct{}{}
	}
	if key == "" {
		return
	}
	if l.keys[key]--; l.keys[key] > 0 {
		return
	}
	delete(l.keys, key)
	delete(l.stopped, key)
	if b := l.bursts[key]; b != nil && len(b.rows) == 0 {
		delete(l.bursts, key)
	}
}

// stop has a key rest of which something did not get through. What is left of it
// is found again in the table, in order. Called with mu held.
func (l *lease) stop(key string) {
	if key == "" {
		return
	}
	delete(l.bursts, key)
	if l.keys[key] > 0 {
		l.stopped[key] = struct{}{}
	}
	if l.looks != nil {
		l.looks.touched[key] = struct{}{}
	}
}

// Forget implements store.Session.
func (ses *session) Forget(c *store.Claim) {
	if d, ok := c.Driver.(*claim); ok {
		d.forget()
	}
}

func (c *claim) forget() {
	l := c.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.settled || c.started {
		return
	}
	if c.claim.Kind == store.Due {
		if _, ok := l.dues[c]; !ok {
			return
		}
		delete(l.dues, c)
		c.undo()
		return
	}
	i := slices.Index(l.open, c)
	if i < 0 {
		return
	}
	for _, x := range slices.Backward(l.open[i:]) {
		x.undo()
	}
	l.open = l.open[:i]
}

// undo lets go of all rows of a claim that is not going to be sent. Called with mu
// held.
func (c *claim) undo() {
	for _, key := range c.bursts {
		delete(c.l.bursts, key)
	}
	for i := range c.rows {
		delete(c.l.bursts, c.rows[i].rec.Key)
		c.l.letGo(c.rows[i].at)
	}
	if c.marked {
		c.l.forgot = append(c.l.forgot, c)
	}
	c.settled = true
}

// lookAnew is how long what was read of rows that are passed over is believed, and a
// millisecond more for each of them: somebody may change their keys, or give their ids to others.
const lookAnew = 10 * time.Second

// tidy forgets rows that are not pending any more. ids are those that are. Called
// with mu held.
func (l *lease) tidy(ids []place) {
	if time.Since(l.anew) > lookAnew+time.Duration(len(l.passed)+len(l.others))*time.Millisecond {
		l.anew = time.Now()
		clear(l.others)
		maps.DeleteFunc(l.passed, func(_ place, p passed) bool { return p.in == nil })
	}
	if n := len(l.passed) + len(l.others); n < 2*l.tidied+1000 {
		return
	}
	there := make(map[place]struct{}, len(ids))
	for _, id := range ids {
		there[id] = struct{}{}
	}
	gone := func(id place) bool { _, ok := there[id]; return !ok }
	// ids are only the first pending rows. A forgotten row of a burst would be queued twice.
	maps.DeleteFunc(l.passed, func(id place, p passed) bool { return gone(id) && (p.in == nil || p.in != l.bursts[p.key]) })
	maps.DeleteFunc(l.others, func(id place, _ struct{}) bool { return gone(id) })
	l.tidied = len(l.passed) + len(l.others)
}
