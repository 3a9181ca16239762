// Package connpool owns the connections of one process to one source. Each component has a [Client],
// which borrows a connection for a statement or a transaction.
//
// A caller must never need a second connection while it holds one, or a full pool would deadlock.
// README.md has the design.
package connpool

import (
	"context"
	"database/sql/driver"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

// AbandonedAfter is the time after which the server ends an idle transaction, so that a process which
// is frozen or disconnected does not keep its locks.
const AbandonedAfter = time.Minute

// Conn is a connection with all methods that database/sql uses. IsValid must not block.
type Conn interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.QueryerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.SessionResetter
	driver.Validator
}

// Server opens the connections of a Pool.
type Server interface {
	// Connect must limit its own duration.
	Connect(context.Context) (Conn, error)
	// IsFull reports whether an error of Connect can be due to a limit on connections.
	IsFull(error) bool
	Tracker() *dbserver.Tracker
}

// Size has the numbers of connections of a Pool.
type Size struct {
	// Limit is the most connections for Delivery, Tasks and Background together. There is one more for Renewal.
	Limit int
	// Resident is the number that stay open without load. Default: 3.
	Resident int
}

// DefaultResident is one connection for each set of session settings in a process with a relay and a
// worker: those of events, of tasks, and of operations.
const DefaultResident = 3

const (
	// The pool grows at once while more than busyMisses deliveries per second find no idle connection
	// with their settings.
	busyMisses = 20
	// refusalPause is the time after a refused login in which the pool does not try to grow.
	refusalPause = 30 * time.Second
)

// A Pool is safe for concurrent use. It closes its connections when its last Client is closed.
type Pool struct {
	server Server
	size   Size
	shared sync.Map // see Shared

	mu       sync.Mutex
	slots    []*slot // oldest first
	inUse    [Dedicated + 1]int
	waiting  []*request // renewals, and then the others in the order of arrival
	clients  int
	sweeping bool // a call of sweep is scheduled

	misses      int
	missesSince time.Time
	refusal     Refusal
}

// A slot is the place of one connection. Its user owns conn while inUse is true.
type slot struct {
	conn  Conn   // nil during the login
	key   string // of the last Session
	class Class
	inUse bool
	since time.Time // the last change of inUse

	cancelLogin context.CancelCauseFunc // nil until the login begins

	obsolete bool // it is closed when it is released
	doubtful bool // another connection has failed since its last use

	// These are reset by each sweep.
	uses int
	busy time.Duration
}

// A request is one caller's wait for a slot.
type request struct {
	class     Class
	key       string
	impatient bool // it has waited for longer than class.patience
	granted   chan *slot

	opening *slot // the slot whose login it waits for, if any
	err     error // of that login; set before the slot is sent to granted
}

// Refusal describes a login that the server has refused or queued because of a limit on connections.
type Refusal struct {
	// At is zero if there was none, or if the pool has grown since.
	At time.Time
	// Open is the number of connections that the pool had.
	Open int
	// Message is that of the error.
	Message string

	term *dbserver.Term // a pooler also refuses logins while its server restarts
}

// New returns a Pool. It does not connect.
func New(server Server, size Size) *Pool {
	if size.Resident == 0 {
		size.Resident = DefaultResident
	}
	return &Pool{server: server, size: size}
}

// Server returns the argument of New.
func (p *Pool) Server() Server { return p.server }

// maxOpen is the most connections that the pool may have now. The caller holds mu.
func (p *Pool) maxOpen(now time.Time) int {
	if now.Sub(p.refusal.At) < refusalPause {
		return p.refusal.Open
	}
	return p.size.Limit + 1
}

// capacity is the most connections for other work than renewals. The caller holds mu.
func (p *Pool) capacity(now time.Time) int { return max(1, p.maxOpen(now)-1) }

// reserve waits for a slot.
func (p *Pool) reserve(ctx context.Context, class Class, key string) (*slot, error) {
	p.mu.Lock()
	now, r := time.Now(), request{class: class, key: key}
	if class.delivers() && p.idleWith(key) == nil {
		p.countMiss(now)
	}
	if len(p.waiting) == 0 {
		if s := p.grant(&r, now); s != nil {
			p.mu.Unlock()
			return s, nil
		}
	}
	queued := &request{class: class, key: key, granted: make(chan *slot, 1)}
	p.enqueue(queued)
	p.mu.Unlock()
	return p.await(ctx, queued)
}

// enqueue adds a waiting request. The caller holds mu.
func (p *Pool) enqueue(r *request) {
	position := len(p.waiting)
	if i := slices.IndexFunc(p.waiting, func(r *request) bool { return !r.class.renews() }); r.class.renews() && i >= 0 {
		position = i
	}
	p.waiting = slices.Insert(p.waiting, position, r)
	p.dispatch()
}

// dequeue removes a request, and reports whether it was still waiting. The caller holds mu.
func (p *Pool) dequeue(r *request) bool {
	before := len(p.waiting)
	p.waiting = slices.DeleteFunc(p.waiting, func(other *request) bool { return other == r })
	return len(p.waiting) < before
}

func (p *Pool) await(ctx context.Context, r *request) (*slot, error) {
	patience := time.NewTimer(r.class.patience())
	defer patience.Stop()
	for {
		select {
		case s := <-r.granted:
			return s, r.err
		case <-patience.C:
			p.mu.Lock()
			r.impatient = true
			p.dispatch()
			p.mu.Unlock()
			patience.Reset(time.Second) // refusalPause ends without an event
		case <-ctx.Done():
			p.mu.Lock()
			p.dequeue(r)
			p.mu.Unlock()
			if len(r.granted) > 0 {
				s := <-r.granted
				p.release(s, s.conn != nil)
			}
			return nil, busyError(ctx.Err())
		}
	}
}

// dispatch grants slots to the waiting requests. The caller holds mu.
func (p *Pool) dispatch() {
	if len(p.waiting) == 0 {
		return
	}
	now := time.Now()
	p.waiting = slices.DeleteFunc(p.waiting, func(r *request) bool {
		s := p.grant(r, now)
		if s != nil {
			r.granted <- s
		}
		return s != nil
	})
}

// grant returns a slot, or nil if r has to wait. The caller holds mu.
func (p *Pool) grant(r *request, now time.Time) (s *slot) {
	switch {
	case r.opening != nil:
		s = p.substitute(r, now)
	case r.class == Dedicated:
		s = p.addSlot()
	case p.admits(r, now):
		s = p.choose(r, now)
	}
	if s != nil {
		s.key = r.key
		s.uses++
		p.occupy(s, r.class, now)
	}
	return s
}

// choose returns an idle slot, a new one, or nil. The caller holds mu.
func (p *Pool) choose(r *request, now time.Time) *slot {
	s := p.idleWith(r.key)
	if s == nil {
		urgent := r.class.delivers() && p.underLoad(now)
		if urgent || r.impatient || !p.mayReturnSoon(r) {
			s = p.longestIdle()
		}
		needed := urgent || len(p.slots) < p.size.Resident || s == nil && r.impatient
		if needed && len(p.slots) < p.maxOpen(now) {
			s = p.addSlot()
		}
	}
	return s
}

func (p *Pool) addSlot() *slot {
	s := &slot{}
	p.slots = append(p.slots, s)
	p.scheduleSweep()
	return s
}

func (p *Pool) occupy(s *slot, class Class, now time.Time) {
	s.inUse, s.class, s.since = true, class, now
	p.inUse[class]++
}

// admits applies the limits of a class; see README.md. Quick background work takes turns, so that the pool
// of an idle process does not grow when several periodic jobs coincide. The caller holds mu.
func (p *Pool) admits(r *request, now time.Time) bool {
	// Tasks and Background can always have this many together, so that a slow report does not stop workers.
	const oneEach = 2
	capacity, others := p.capacity(now), p.inUse[Tasks]+p.inUse[Background]
	full := p.inUse[Delivery]+others >= capacity
	switch {
	case r.class == Renewal:
		return true
	case r.class == Delivery: // if the others fill a small pool, it shares the connection for renewals
		return !full || p.inUse[Delivery] == 0 && capacity == oneEach
	case others+p.inUse[taskRenewal] >= max(oneEach, capacity):
		return false
	case r.class == taskRenewal:
		return true
	case full || others >= max(oneEach, capacity-1):
		return false
	case r.class == Tasks:
		return true
	}
	mayEndSoon := func(s *slot) bool {
		return s.inUse && s.class == Background && now.Sub(s.since) < Background.patience()
	}
	return p.inUse[Background] < max(1, capacity/2) && (r.impatient || !slices.ContainsFunc(p.slots, mayEndSoon))
}

// idleWith prefers the oldest connection, so that the newest ones become idle when the load falls.
func (p *Pool) idleWith(key string) *slot {
	for _, s := range p.slots {
		if !s.inUse && s.key == key {
			return s
		}
	}
	return nil
}

// mayReturnSoon reports that r should wait for a connection with its settings, which is cheaper than
// changing those of another one and changing them back. A delivery does not wait for background work.
func (p *Pool) mayReturnSoon(r *request) bool {
	return !r.class.renews() && slices.ContainsFunc(p.slots, func(s *slot) bool {
		overtaken := s.conn == nil && s.class == Renewal // see substitute
		return !overtaken && s.key == r.key && (s.class != Background || r.class == Background)
	})
}

func (p *Pool) longestIdle() (found *slot) {
	for _, s := range p.slots {
		if !s.inUse && (found == nil || s.since.Before(found.since)) {
			found = s
		}
	}
	return found
}

func (p *Pool) countMiss(now time.Time) {
	if now.Sub(p.missesSince) >= time.Second {
		p.misses, p.missesSince = 0, now
	}
	p.misses++
}

func (p *Pool) underLoad(now time.Time) bool {
	return p.misses > busyMisses && now.Sub(p.missesSince) < time.Second
}

// release ends the use of a slot. Unless it is kept, its connection is closed before another can be opened.
func (p *Pool) release(s *slot, keep bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !keep || s.obsolete {
		if conn := s.conn; conn != nil {
			p.mu.Unlock()
			_ = conn.Close() // its user has had the result of every statement
			p.mu.Lock()
		}
		p.remove(s)
		return
	}
	now := time.Now()
	s.busy += now.Sub(s.since)
	s.inUse, s.since = false, now
	p.inUse[s.class]--
	p.dispatch()
}

// remove frees a slot that is in use, without closing its connection. The caller holds mu.
func (p *Pool) remove(s *slot) {
	p.slots = slices.DeleteFunc(p.slots, func(other *slot) bool { return other == s })
	p.inUse[s.class]--
	p.dispatch()
}
