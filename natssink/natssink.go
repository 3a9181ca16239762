// Package natssink is the sink to NATS JetStream.
//
// # What is sent
//
// One message to the subject that the rules make, the payload byte for byte,
// with the headers of [sink.Headers] (id, type, aggregate_type, aggregate_id,
// content_type, created_at, traceparent, sequence, then the event's own), key unless the
// event is unordered, and Nats-Msg-Id, which is the event's id, a slash, and
// Config.Destination or the subject: within its window, two minutes by default,
// the stream drops a message that it has, whatever its subject is. Consumers go
// by the header id. One of the event's own headers that bears such a name, or begins with Nats-,
// which commands the server, travels as header.NAME.
//
// A replay or redrive appends a slash and its header replay_id to Nats-Msg-Id, so the stream stores it
// even within that window.
//
// NATS cannot carry every header: a name must be printable without colon, a
// value must have no line break and no space at its ends. A message with
// another one is rejected, and not sent changed.
//
// Delivered means that a stream has acknowledged the message; that it is a
// copy of one in the stream, dropped for its id, counts as well, since a copy is
// what comes of another try. Where there was none, so that two events bear one id, a warning says so,
// at most once a minute. How durable an acknowledged
// message is, is the stream's configuration: storage and replicas.
//
// If the original of a duplicate was purged or deleted, the message is sent again
// with a slash and the original's sequence appended to Nats-Msg-Id. If the sink
// cannot determine that, it logs a warning with the event's id instead.
//
// # Order
//
// JetStream does not refuse what follows a message that was lost or refused.
// So the next message of a key leaves when the one before it has been
// acknowledged; those of other keys are on their way meanwhile, up to
// Config.MaxInFlight per call. There is no order over calls that overlap.
//
// When the connection breaks, what was on its way is reported Unknown and what
// had not left NotSent. The client library's buffer for the time without a
// connection is switched off: what lay in it would have to be reported before
// it is known to be sent.
//
// # Statuses
//
//	no stream takes the subject        Retry   no_target
//	no rule, or not a subject          Reject  no_target
//	larger than server or stream takes Reject  oversize
//	a header that NATS cannot carry    Reject  invalid
//	no room, or too much to do         Retry   throttled
//	any other no, as of a sealed one   Retry   refused
//	an earlier try is not settled      Unknown timeout
//	not allowed to publish             Retry   auth
//	login refused                      NotSent auth
//	no connection                      NotSent unreachable
//	connection lost on the way         Unknown unreachable
//	no acknowledgement in time         Unknown timeout
//	behind a failure of its key        NotSent held
//
// The receipt of a delivered message is stream@sequence.
package natssink

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/outrider-dev/outrider/sink"
)

// Sink is a sink.Sink to JetStream.
type Sink struct {
	cfg   Config
	opts  []nats.Option
	nc    atomic.Pointer[nats.Conn]
	ended chan struct{} // closed by Close
	next  atomic.Uint64
	down  atomic.Pointer[error] // why there is no connection
	told  atomic.Int64          // when copies were last warned of, in nanoseconds
	deaf  atomic.Pointer[error] // why no acknowledgement can come
	blind atomic.Bool           // the user may not ask which streams there are

	lookupDenied  atomic.Bool           // the user may not read a stream's state or messages
	credentialErr atomic.Pointer[error] // why the last login had no password or token
	optional      optionalRequests

	mu      sync.Mutex
	inbox   string           // the prefix of replies, with its dot
	pending map[string]*sent // by reply subject
}

// sent is a message that awaits its acknowledgement.
type sent struct {
	c *call
	i int
}

// New makes a Sink. It tries to connect once and, if that fails, goes on
// trying beside; Check tells how it went.
func New(cfg Config) (*Sink, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	opts, err := cfg.options()
	if err != nil {
		return nil, err
	}
	s := &Sink{cfg: cfg, pending: map[string]*sent{}, ended: make(chan struct{})}
	s.opts = append(opts, s.login,
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { s.disconnected(err) }),
		nats.ConnectHandler(func(*nats.Conn) { s.down.Store(nil) }),
		nats.ReconnectHandler(func(*nats.Conn) {
			s.down.Store(nil)
			s.deaf.Store(nil)
			s.blind.Store(false)
			s.lookupDenied.Store(false)
		}),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) { s.down.Store(&err) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { s.asyncError(err) }),
		nats.ClosedHandler(func(*nats.Conn) { s.closed() }),
	)
	if err := s.connect(); err != nil {
		return nil, err
	}
	if err := s.conn().LastError(); !s.conn().IsConnected() {
		if err == nil { // the next attempt has begun, and forgotten it
			err = nats.ErrNoServers
		}
		cfg.Logger.Debug("cannot connect to any NATS server; retrying in the background", "error", err)
	}
	return s, nil
}

// conn is the connection. Another one takes its place when it was closed.
func (s *Sink) conn() *nats.Conn { return s.nc.Load() }

// connect makes one, and listens for acknowledgements.
func (s *Sink) connect() error {
	nc, err := nats.Connect(strings.Join(s.cfg.URLs, ","), s.opts...)
	if err != nil {
		return fmt.Errorf("natssink: %w", err)
	}
	inbox := nc.NewInbox() + "."
	if _, err := nc.Subscribe(inbox+"*", s.acknowledged); err != nil {
		nc.Close()
		return fmt.Errorf("natssink: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-s.ended:
		nc.Close()
	default:
		s.inbox = inbox
		s.nc.Store(nc)
	}
	return nil
}

// reopenAfter is how long after the end of a connection the next one is made.
const reopenAfter = 100 * time.Millisecond

// closed makes a new connection. The client gives one up for good when the server has
// called something an error, as a line or payload beyond a limit that only it knows.
func (s *Sink) closed() {
	for {
		select {
		case <-s.ended:
			return
		case <-time.After(reopenAfter):
		}
		err := s.connect()
		if err == nil {
			return
		}
		s.down.Store(&err)
	}
}

// Capabilities implements sink.Sink.
func (s *Sink) Capabilities() sink.Capabilities {
	return sink.Capabilities{Order: true, Deduplicates: true}
}

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.mu.Lock()
	select {
	case <-s.ended:
	default:
		close(s.ended)
	}
	s.mu.Unlock()
	s.conn().Close()
	return nil
}

// await registers a message and gives the subject for its acknowledgement.
func (s *Sink) await(c *call, i int) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := s.inbox + strconv.FormatUint(s.next.Add(1), 36)
	s.pending[reply] = &sent{c, i}
	return reply
}

// settle takes a message out, unless somebody else has, and has it answered.
func (s *Sink) settle(reply string, e event) {
	s.mu.Lock()
	p := s.pending[reply]
	delete(s.pending, reply)
	s.mu.Unlock()
	if p != nil {
		e.i = p.i
		p.c.events <- e
	}
}

// take takes a message out; false if its answer is on the way already.
func (s *Sink) take(reply string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.pending[reply]
	delete(s.pending, reply)
	return ok
}

// disconnected answers all that was on its way.
func (s *Sink) disconnected(err error) {
	if err == nil {
		err = nats.ErrDisconnected
	}
	s.down.Store(&err)
	s.mu.Lock()
	lost := s.pending
	s.pending = map[string]*sent{}
	s.mu.Unlock()
	r := sink.Result{Status: sink.Unknown, Class: sink.ClassUnreachable,
		Err: fmt.Errorf("connection lost before the acknowledgment: %w", err)}
	for _, p := range lost {
		p.c.events <- event{i: p.i, r: r}
	}
}

// asyncError hears of what is not allowed: the server does not say which message it
// was, only the subject.
func (s *Sink) asyncError(err error) {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return
	}
	if strings.Contains(err.Error(), "Subscription to ") { // there is no other than for acknowledgements
		s.deaf.Store(&err)
		return
	}
	_, subject, ok := strings.Cut(err.Error(), "Publish to \"")
	if !ok {
		return
	}
	subject = strings.TrimSuffix(subject, "\"")
	if subject == streamNamesSubject {
		s.blind.Store(true)
	}
	if subject == streamNamesSubject || subject == accountInfoSubject {
		s.optional.deny(subject)
		return
	}
	if strings.HasPrefix(subject, "$JS.API.") {
		s.lookupDenied.Store(true)
		return
	}
	s.mu.Lock()
	var refused []*sent
	for reply, p := range s.pending {
		if p.c.subjects[p.i] == subject {
			refused = append(refused, p)
			delete(s.pending, reply)
		}
	}
	s.mu.Unlock()
	for _, p := range refused {
		p.c.events <- event{i: p.i, r: permissionResult(err)}
	}
}
