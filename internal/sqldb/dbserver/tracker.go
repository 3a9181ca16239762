// Package dbserver keeps all connections of a process to one database on the same server.
//
// An address can lead to another server at any time, while open connections stay with the previous
// one. A [Tracker] therefore admits each new connection, a [Link], by the identity of its server.
// When a new primary appears, it closes all other connections and ends the [Term], to which stores
// bind their state in memory. It also closes the connections to a server that has stopped
// responding. README.md has the design.
package dbserver

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
)

var (
	// ErrChanged reports that work which began on one server could not be completed there.
	ErrChanged = outrider.WithHint(errors.New("the database server was restarted or replaced"),
		"relays and workers continue on the new server automatically; repeat a command")
	// ErrReplica reports that a new connection did not reach the primary.
	ErrReplica = outrider.WithHint(errors.New("the address leads to a read-only server instead of the primary"),
		"relays and workers resume when a failover has finished; a proxy must send all of Outrider's connections to the primary")
	// ErrUnresponsive reports that a connection was closed after a failed liveness probe.
	ErrUnresponsive = outrider.WithHint(errors.New("the database server stopped responding"),
		"check the server and the network; relays and workers reconnect automatically")
)

// Identity describes the server of a connection.
type Identity struct {
	// Run differs between servers, and after a restart.
	Run      string
	ReadOnly bool
	// MultiPrimary reports a member of a cluster in which every member accepts writes.
	MultiPrimary bool
}

// A Tracker knows the server of one database. It is safe for concurrent use.
type Tracker struct {
	created time.Time

	// These are times by clock.
	answered atomic.Int64 // an admitted connection last received data
	received atomic.Int64 // any connection last received data
	expired  atomic.Int64 // earlier connections are not reused

	multiPrimary atomic.Bool // of the last admitted connection

	mu        sync.Mutex
	term      *Term
	primary   string // the Run of the last writable server, or ""
	replicas  bool   // a read-only server was admitted, because no primary was found
	links     map[*Link]struct{}
	watching  bool          // a call of watch is scheduled or running
	inquiring bool          // a call of inquire is running
	loginTime time.Duration // of the last admitted connection
}

func newTracker() *Tracker {
	return &Tracker{created: time.Now(), term: newTerm(), links: map[*Link]struct{}{}}
}

// Term returns the current term. It is nil if t is nil.
func (t *Tracker) Term() *Term {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.term
}

// Demoted reports whether server was the last primary, and has become read-only.
func (t *Tracker) Demoted(server Identity) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return server.ReadOnly && server.Run == t.primary
}

// Expire makes pools replace the existing connections when they next use them, so that a change of
// the server is noticed. It interrupts nothing.
func (t *Tracker) Expire() { t.expired.Store(t.clock()) }

// admit accepts or refuses the server of l. It ends the previous term before l can be used.
func (t *Tracker) admit(l *Link, server Identity, lastAttempt bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case l.Err() != nil:
		return l.Err()
	case server.Run == t.primary: // also if it has become read-only
	case !server.ReadOnly:
		if t.primary != "" || t.replicas {
			t.beginTerm(l)
		}
		t.primary = server.Run
	case t.primary == "" && (t.replicas || lastAttempt):
		t.replicas = true
	default:
		return ErrReplica
	}
	t.loginTime = t.since(l.created)
	t.answered.Store(t.clock())
	t.multiPrimary.Store(server.MultiPrimary)
	l.server.Store(&server)
	return nil
}

// beginTerm ends the current term, and closes the connections that may lead to its server. A login
// that is making progress continues, because it has yet to be admitted. The caller holds mu.
func (t *Tracker) beginTerm(first *Link) {
	t.term.end()
	t.term = newTerm()
	for l := range t.links {
		if l != first && (l.admitted() || l.waited() >= suspiciousWait) {
			t.retire(l, ErrChanged)
		}
	}
}

// retire closes the sockets of l, which interrupts its statement. The caller holds mu.
func (t *Tracker) retire(l *Link, cause error) {
	l.cancel(cause)
	for s := range l.sockets {
		s.Conn.Close()
	}
	delete(t.links, l)
}

// loginAttempts limits the logins that look for the primary behind an address that also leads to replicas.
const loginAttempts = 8

// Connect calls login until it returns another result than ErrReplica, a limited number of times.
// login passes its argument to Link.Admit.
func Connect[C any](login func(lastAttempt bool) (C, error)) (C, error) {
	for attempt := 1; ; attempt++ {
		conn, err := login(attempt == loginAttempts)
		if attempt == loginAttempts || !errors.Is(err, ErrReplica) {
			return conn, err
		}
	}
}

// MultiPrimary reports whether row locks are local to each of several writable servers. Transactions on
// different servers then conflict only if they change the same row. t can be nil.
func (t *Tracker) MultiPrimary() bool { return t != nil && t.multiPrimary.Load() }
