package dbserver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"
)

// A Link is one database connection. It has one socket for each attempt to log in.
type Link struct {
	tracker *Tracker
	probe   Probe
	created int64                    // by clock
	server  atomic.Pointer[Identity] // nil until it is admitted

	ctx    context.Context // ends when the link is retired or closed
	cancel context.CancelCauseFunc

	// These are guarded by tracker.mu.
	sockets  map[*socket]struct{}
	inquiry  Inquiry
	inquired int64 // by clock
}

// A Probe opens a new connection, has it admitted, and closes it.
type Probe func(context.Context) error

// NewLink returns the Link of a connection that is about to be opened.
func (t *Tracker) NewLink(probe Probe) *Link {
	l := &Link{tracker: t, probe: probe, created: t.clock(), sockets: map[*socket]struct{}{}}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// Admit must succeed before the connection is used. It returns ErrReplica for a read-only server
// other than the last primary. If the process has never found a primary, it accepts any server from
// the lastAttempt on, so that commands can read from replicas.
func (l *Link) Admit(server Identity, lastAttempt bool) error {
	return l.tracker.admit(l, server, lastAttempt)
}

func (l *Link) admitted() bool { return l.server.Load() != nil }

// Err returns the reason why the Tracker has closed the connection, or nil.
func (l *Link) Err() error {
	if cause := context.Cause(l.ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// Reusable reports whether a pool may hand out the connection. One to a read-only server is soon
// replaced, because only a new connection can find the next primary.
func (l *Link) Reusable() bool {
	server, t := l.server.Load(), l.tracker
	return server != nil && l.ctx.Err() == nil && l.created >= t.expired.Load() &&
		(!server.ReadOnly || t.since(l.created) < readOnlyLifetime)
}

// DialFunc opens a socket.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer returns the function with which the driver must open the connection's sockets.
func (l *Link) Dialer(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(l.ctx, cancel)() //nolint:contextcheck // the dial ends with either context
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, cmp.Or(l.Err(), err)
		}
		if l.admitted() {
			// This is a request to cancel a statement. PgBouncer 1.18 exits if a client abandons one.
			return conn, nil
		}
		return l.attach(conn)
	}
}

func (l *Link) attach(conn net.Conn) (net.Conn, error) {
	t := l.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := l.Err(); err != nil {
		conn.Close()
		return nil, err
	}
	s := &socket{Conn: conn, link: l}
	l.sockets[s], t.links[l] = struct{}{}, struct{}{}
	if !t.watching {
		t.schedule()
	}
	return s, nil
}

func (l *Link) detach(s *socket) {
	t := l.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if delete(l.sockets, s); len(l.sockets) > 0 {
		return
	}
	if delete(t.links, l); l.admitted() { // otherwise the driver may try another host
		l.cancel(nil)
	}
}

// waited returns how long the connection has been waiting for the server. The caller holds tracker.mu.
func (l *Link) waited() (longest time.Duration) {
	for s := range l.sockets {
		for _, began := range []int64{s.reading.Load(), s.writing.Load()} {
			if began != 0 {
				longest = max(longest, l.tracker.since(began))
			}
		}
	}
	return longest
}

// A socket records when it waits for the server, and when the server responds.
type socket struct {
	net.Conn
	link             *Link
	reading, writing atomic.Int64 // by clock, when the current call began; 0 between calls
}

func (s *socket) Read(p []byte) (int, error) {
	t := s.link.tracker
	began := t.clock()
	s.reading.Store(began)
	n, err := s.Conn.Read(p)
	s.reading.Store(0)
	if n > 0 {
		now := t.clock()
		if t.received.Store(now); s.link.admitted() {
			t.answered.Store(now)
		}
	}
	if err == nil {
		return n, nil
	}
	queued := !s.link.admitted() && t.responding() // a full pooler would give the expired connections to other clients
	if !queued && t.since(began) >= suspiciousWait && t.since(t.answered.Load()) >= suspiciousWait {
		t.Expire() // so that the other connections do not each wait for a timeout of their own
	}
	return n, cmp.Or(s.link.Err(), err)
}

func (s *socket) Write(p []byte) (int, error) {
	s.writing.Store(s.link.tracker.clock())
	n, err := s.Conn.Write(p)
	s.writing.Store(0)
	if err == nil {
		return n, nil
	}
	return n, cmp.Or(s.link.Err(), err)
}

func (s *socket) Close() error {
	s.link.detach(s)
	if err := s.Conn.Close(); s.link.Err() == nil {
		return err
	}
	return nil // the Tracker has closed it
}

// SyscallConn lets MySQL's driver test whether the server has closed an idle connection.
func (s *socket) SyscallConn() (syscall.RawConn, error) {
	if conn, ok := s.Conn.(syscall.Conn); ok {
		return conn.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}
