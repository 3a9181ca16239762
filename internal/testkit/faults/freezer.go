package faults

import (
	"bufio"
	"fmt"
	"net"
	"regexp"
	"sync"
	"testing"
)

// Transaction is an open transaction whose client has sent a further request.
type Transaction struct {
	// Session is the server's ID of the connection.
	Session int64
	// Done has the text of each request that has run statements, beginning with the one that opened it.
	Done []string
	// Next is the text of the request that the server has not yet received.
	Next string
}

// Freeze configures a Freezer.
type Freeze struct {
	// Target is host:port of a server. Its clients must not use TLS.
	Target string
	// MySQL selects that protocol instead of PostgreSQL's.
	MySQL bool
	// Limit replaces a limit of 10 to 99 seconds on idle transactions, in each statement that sets one. 0: no change.
	Limit int
	// At reports whether to freeze now. Its calls do not overlap. nil: never.
	At func(Transaction) bool

	observe func(request string) // may be nil
}

// Freezer is a proxy that makes its clients appear frozen in a transaction. From then on it forwards
// nothing on any connection, not even a disconnect, so only the server can end their sessions.
type Freezer struct {
	config   Freeze
	listener net.Listener
	running  sync.WaitGroup

	mu       sync.Mutex
	sessions map[*session]struct{}
	frozen   *Transaction
	closed   bool
}

// session is a connection through a Freezer.
type session struct {
	client, server net.Conn
	protocol       protocol
	done           []string
}

// protocol follows one connection. Only the methods that read are called concurrently.
type protocol interface {
	readRequest(*bufio.Reader) ([]byte, error)
	readResponse(*bufio.Reader) ([]byte, error)
	// sent returns the statements that the result of readRequest runs.
	sent(request []byte) string
	received(response []byte)
	state() (id int64, inTransaction bool)
}

// NewFreezer listens on a free loopback port until Close is called or the test ends.
func NewFreezer(t testing.TB, config Freeze) *Freezer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &Freezer{config: config, listener: listener, sessions: map[*session]struct{}{}}
	f.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			f.running.Go(func() { f.serve(client) })
		}
	})
	t.Cleanup(f.Close)
	return f
}

// Addr returns the address for clients.
func (f *Freezer) Addr() string { return f.listener.Addr().String() }

// Frozen returns the transaction for which Freeze.At has returned true, or nil.
func (f *Freezer) Frozen() *Transaction {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.frozen
}

// InTransaction returns the IDs of the sessions that have an open transaction.
func (f *Freezer) InTransaction() (ids []int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for s := range f.sessions {
		if id, open := s.protocol.state(); open {
			ids = append(ids, id)
		}
	}
	return ids
}

// Close ends all sessions.
func (f *Freezer) Close() {
	_ = f.listener.Close()
	f.mu.Lock()
	f.closed = true
	for s := range f.sessions {
		_ = s.server.Close()
	}
	f.mu.Unlock()
	f.running.Wait()
}

func (f *Freezer) serve(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", f.config.Target)
	if err != nil {
		return
	}
	defer server.Close()
	s := &session{client: client, server: server, protocol: &postgresProtocol{prepared: map[string]string{}}}
	if f.config.MySQL {
		s.protocol = &mysqlProtocol{}
	}
	f.mu.Lock()
	if f.closed {
		f.mu.Unlock()
		return
	}
	f.sessions[s] = struct{}{}
	f.mu.Unlock()

	f.running.Go(func() { f.forwardRequests(s) })
	f.forwardResponses(s)
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.sessions, s)
}

func (f *Freezer) forwardResponses(s *session) {
	from, to := bufio.NewReader(s.server), bufio.NewWriter(s.client)
	for {
		response, err := s.protocol.readResponse(from)
		if err != nil {
			return
		}
		f.mu.Lock()
		s.protocol.received(response)
		frozen := f.frozen != nil
		f.mu.Unlock()
		if frozen {
			continue
		}
		if _, _ = to.Write(response); from.Buffered() == 0 { // forwardRequests notices a broken connection
			_ = to.Flush()
		}
	}
}

var idleLimit = regexp.MustCompile(`(?:\bwait_timeout = |idle_in_transaction_session_timeout(?: =|',) ')(\d\d)(?:\D|$)`)

func (f *Freezer) forwardRequests(s *session) {
	for from := bufio.NewReaderSize(s.client, 64<<10); ; {
		request, err := s.protocol.readRequest(from)
		if err != nil {
			break
		}
		if !f.admit(s, request) {
			return
		}
		if f.config.Limit > 0 {
			for _, at := range idleLimit.FindAllSubmatchIndex(request, -1) {
				copy(request[at[2]:at[3]], fmt.Sprintf("%2d", f.config.Limit))
			}
		}
		if _, err := s.server.Write(request); err != nil {
			break
		}
	}
	if f.Frozen() == nil {
		_ = s.server.Close()
	}
}

// admit reports whether to forward a request.
func (f *Freezer) admit(s *session, request []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.frozen != nil {
		return false
	}
	id, open := s.protocol.state()
	text := s.protocol.sent(request)
	if !open {
		s.done = nil
	}
	if text == "" {
		return true
	}
	if f.config.observe != nil {
		f.config.observe(text)
	}
	if tx := (Transaction{id, s.done, text}); len(s.done) > 0 && f.config.At != nil && f.config.At(tx) {
		f.frozen = &tx
		return false
	}
	s.done = append(s.done, text)
	return true
}
