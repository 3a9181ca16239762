// Package rabbitsink is the sink to RabbitMQ.
//
// # What is sent
//
// One persistent message to the exchange and with the routing key that the rules make, the
// payload byte for byte, with the headers of [sink.Headers] (id, type, aggregate_type,
// aggregate_id, content_type, created_at, traceparent, sequence, then the event's own), and
// key unless the event is unordered. The properties message_id, type, content_type and
// timestamp say the same where they have room: 255 bytes, and whole seconds. An event's own
// header that is named CC or BCC, which would send copies, travels as header.CC or
// header.BCC. The property app_id is "outrider/" and a number that identifies the message if
// the server returns it.
//
// Delivered means that the server has confirmed the message and had a queue to put it in:
// a durable queue keeps it over a restart. RabbitMQ drops no copies: consumers go by the
// header id.
//
// # Order
//
// RabbitMQ takes what follows a message that it refused. So the next message of a key
// leaves when the one before it has been confirmed; those of other keys are on their way
// meanwhile, up to Config.MaxInFlight per call. There is no order over calls that overlap.
//
// The server ends a channel for one message that it cannot take, and with it all that are
// on their way there. So each exchange has a channel of its own, and so has each message that
// is larger than any before it.
//
// # Statuses
//
//	no such exchange                   Retry   no_target
//	no queue is bound for the key      Retry   no_target
//	no rule, or not a place            Reject  no_target
//	larger than the server takes       Reject  oversize
//	headers that AMQP cannot carry     Reject  invalid
//	not confirmed, as by a full queue  Retry   throttled
//	not allowed to write               Retry   auth
//	login refused                      NotSent auth
//	server low on memory or disk       NotSent throttled
//	no connection                      NotSent unreachable
//	connection lost on the way         Unknown unreachable
//	no confirm in time                 Unknown timeout
//	behind a failure of its key        NotSent held
//
// The receipt of a delivered message is its place.
package rabbitsink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/singleflight"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

// Sink is a sink.Sink to RabbitMQ.
type Sink struct {
	cfg     Config
	tls     *tlsfiles.Loader
	dialing singleflight.Group

	limits

	mu     sync.Mutex
	link   *link  // nil: none was made yet
	trying string // host:port of the last attempt to connect
	first  int    // which of the URLs is tried first
	closed bool
}

// New makes a Sink. It connects when there is something to send, or to check.
func New(cfg Config) (*Sink, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s := &Sink{cfg: cfg}
	var err error
	if s.tls, err = tlsfiles.Load(cfg.TLS); err != nil {
		return nil, fmt.Errorf("rabbitsink: config: %w", err)
	}
	return s, nil
}

// Capabilities implements sink.Sink.
func (s *Sink) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.mu.Lock()
	l := s.link
	s.closed = true
	s.mu.Unlock()
	if l != nil {
		l.close()
	}
	return nil
}

var errClosed = errors.New("the sink is closed")

// connected is the connection, or a new one. All who want one wait for the same.
func (s *Sink) connected(ctx context.Context) (*link, error) {
	s.mu.Lock()
	l := s.link
	s.mu.Unlock()
	if l != nil && !l.conn.IsClosed() && !l.closeIfStalled() {
		return l, nil
	}
	made := s.dialing.DoChan("", func() (any, error) { return s.connect() }) //nolint:contextcheck // others wait for it, too
	select {
	case r := <-made:
		l, _ = r.Val.(*link)
		return l, r.Err
	case <-ctx.Done():
		s.mu.Lock()
		defer s.mu.Unlock()
		return nil, atNode(s.trying, errStopped)
	}
}

// nextNodeDelay is how long a node may take to connect before the next is tried too. A frozen node
// accepts the TCP connection, and would otherwise use up the time of a call or a check.
const nextNodeDelay = 2 * time.Second

// dialed is the result of connecting to the node with an index of Config.URLs.
type dialed struct {
	node int
	link *link
	err  error
}

// connect tries each node once, and keeps the first connection that is ready.
func (s *Sink) connect() (*link, error) {
	s.mu.Lock()
	first := s.first
	if s.link != nil && s.link.stalled() {
		first++
	}
	s.mu.Unlock()
	results, ended := make(chan dialed), make(chan struct{})
	defer close(ended)
	count := len(s.cfg.URLs)
	errs := make([]error, count)
	for started, failed := 0, 0; failed < count; {
		if started < count {
			go s.dialNode((first+started)%count, results, ended)
			started++
		}
		select {
		case <-time.After(nextNodeDelay):
		case r := <-results:
			if r.err == nil {
				return s.keep(r)
			}
			errs[r.node] = r.err
			failed++
		}
	}
	return nil, errors.Join(errs...)
}

// dialNode sends its result, or closes the connection if connect has ended.
func (s *Sink) dialNode(node int, results chan<- dialed, ended <-chan struct{}) {
	address := addressOf(s.cfg.URLs[node])
	s.mu.Lock()
	s.trying = address
	s.mu.Unlock()
	l, err := s.dial(s.cfg.URLs[node], address)
	if err != nil {
		err = atNode(address, err)
	}
	select {
	case results <- dialed{node, l, err}:
	case <-ended:
		if err == nil {
			l.close()
		}
	}
}

// keep makes a new connection the current one, unless the Sink is closed.
func (s *Sink) keep(r dialed) (*link, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		go r.link.close()
		return nil, errClosed
	}
	s.link, s.first = r.link, r.node
	return r.link, nil
}

// handshake is how long a server may take to greet and to log in.
const handshake = 10 * time.Second

// addressOf returns the host and port of a URL, or "" if the client cannot parse it.
func addressOf(url string) string {
	uri, err := amqp.ParseURI(url)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port))
}

func (s *Sink) dial(url, address string) (*link, error) {
	l := &link{s: s, address: address, channels: map[string]*channel{}}
	cfg := amqp.Config{
		Properties: amqp.NewConnectionProperties(),
		Dial: func(network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(context.Background(), handshake)
			defer cancel()
			c, err := s.cfg.dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			l.raw = c
			return bounded{c, s.cfg.ConfirmTimeout}, c.SetDeadline(time.Now().Add(handshake)) // taken off by the client
		},
	}
	cfg.Properties.SetClientConnectionName(s.cfg.Name)
	cfg.TLSClientConfig = s.tls.Current()
	if s.cfg.User != "" {
		ctx, cancel := context.WithTimeout(context.Background(), handshake)
		defer cancel()
		password, err := secret.Resolve(ctx, s.cfg.PasswordSource, s.cfg.Password)
		if err != nil {
			return nil, err
		}
		cfg.SASL = []amqp.Authentication{&amqp.PlainAuth{Username: s.cfg.User, Password: password}}
	}
	conn, err := amqp.DialConfig(url, cfg)
	if err != nil {
		return nil, err
	}
	l.conn = conn
	go l.watch(conn.NotifyBlocked(make(chan amqp.Blocking, 1)))
	return l, nil
}

// bounded ends a connection whose peer takes no more bytes, as one that is low on memory
// does not: whoever sends would wait for as long as that lasts.
type bounded struct {
	net.Conn
	limit time.Duration
}

func (b bounded) Write(p []byte) (int, error) {
	if err := b.SetWriteDeadline(time.Now().Add(b.limit)); err != nil {
		return 0, err
	}
	return b.Conn.Write(p)
}

var _ sink.Sink = (*Sink)(nil)
