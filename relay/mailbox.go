package relay

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// waker wakes a goroutine that waits on it. Signals do not accumulate. A waker is
// comparable, so shared components also use it to identify a waiting worker.
type waker chan struct{}

func newWaker() waker { return make(waker, 1) }

// signal never blocks. It is safe for concurrent use.
func (w waker) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// command is an instruction from the lease manager. Exactly one field is set, apart from lastRead.
type command struct {
	drain   int64        // settle all claims, then report this ID
	resume  *store.Lease // continue with this lease
	leave   bool         // settle all claims, then exit
	cancel  bool         // cancel the sink calls
	abandon bool         // settle the known results without waiting for the others

	// lastRead accompanies leave. It is the time in which the worker may first read the events that it has postponed.
	lastRead time.Duration
}

// mail is what other goroutines have sent to a worker since its last step. A worker
// has at most one fetch and one commit in progress.
type mail struct {
	commands  []command
	fetch     *fetch
	commit    *commit
	newEvents bool
	// unselected is the size of the new events that the destination does not select. It is nil if none were announced.
	unselected *share
}

// mailbox carries messages from any goroutine to one worker. Every send wakes the worker.
type mailbox struct {
	waker     waker
	newEvents atomic.Bool

	mu      sync.Mutex
	pending mail
	closed  bool
}

func newMailbox() *mailbox { return &mailbox{waker: newWaker()} }

// announceEvents reports that the store may have new events.
func (m *mailbox) announceEvents() {
	if !m.newEvents.Swap(true) {
		m.waker.signal()
	}
}

// announceUnselected reports that the store has new events, of which the destination selects none.
func (m *mailbox) announceUnselected(size share) {
	m.mu.Lock()
	if earlier := m.pending.unselected; earlier != nil {
		size = size.plus(*earlier)
	}
	m.pending.unselected = &size
	m.mu.Unlock()
	m.waker.signal()
}

func (m *mailbox) sendCommand(c command) {
	m.mu.Lock()
	m.pending.commands = append(m.pending.commands, c)
	m.mu.Unlock()
	m.waker.signal()
}

// sendFetch delivers a completed fetch, with its commit if it has one. It returns false if the mailbox is closed;
// the sender must then release the fetch's share of the budget.
func (m *mailbox) sendFetch(f *fetch) bool {
	m.mu.Lock()
	open := !m.closed
	if open {
		m.pending.fetch, m.pending.commit = f, cmp.Or(f.commit, m.pending.commit)
	}
	m.mu.Unlock()
	m.waker.signal()
	return open
}

// sendCommit delivers a completed commit.
func (m *mailbox) sendCommit(c *commit) {
	m.mu.Lock()
	m.pending.commit = c
	m.mu.Unlock()
	m.waker.signal()
}

// receive empties the mailbox.
func (m *mailbox) receive() mail {
	m.mu.Lock()
	in := m.pending
	m.pending = mail{}
	m.mu.Unlock()
	in.newEvents = m.newEvents.Swap(false)
	return in
}

// close refuses further fetches. It returns the fetch that was not received, or nil.
func (m *mailbox) close() *fetch {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	return m.pending.fetch
}
