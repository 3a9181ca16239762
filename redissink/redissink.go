// Package redissink is the sink to Redis Streams.
//
// # What is sent
//
// One XADD per message to the stream that the rules name, which is made if it is not there,
// with these fields: those of [sink.Headers] (id, type, aggregate_type, aggregate_id,
// content_type, created_at, traceparent, sequence, then the event's own headers), key unless
// the event is unordered, and last payload, byte for byte. One of the event's own headers
// that bears such a name travels as header.NAME.
//
// Delivered means that the master has taken the entry, and with Config.Replicas that as many
// replicas have it, too. Redis keeps it as safely as it was told to: appendonly and
// appendfsync say what a crash loses, and a master that fails may have entries that its
// replicas never got. Redis drops no copies: consumers go by the field id.
//
// A stream grows until somebody trims it. Config.MaxLen does, whether its entries were read
// or not.
//
// Unless Config.AcceptLoss is set, the sink sends nothing to a server that reports a memory limit
// with an allkeys-* eviction policy, or no append-only file while Config.Replicas is 0.
//
// # Order
//
// Redis takes what follows a message that it refused. So the next message of a key leaves
// when the one before it has been answered; those of other keys go with it in one pipeline.
// There is no order over calls that overlap.
//
// # Statuses
//
//	no rule, or an empty name          Reject  no_target
//	the name is that of something else Retry   no_target
//	memory is full                     Retry   throttled
//	too few replicas have it           Unknown timeout
//	not allowed to write               Retry   auth
//	login refused                      NotSent auth
//	no connection, or no master        NotSent unreachable
//	the server would lose entries      NotSent unreachable
//	connection lost on the way         Unknown unreachable
//	no answer in time                  Unknown timeout
//	any other no                       Retry   refused
//	behind a failure of its key        NotSent held
//
// The receipt of a delivered message is stream@entry.
package redissink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

// Config sets up a Sink.
type Config struct {
	// Addresses, host:port, of the server; of some nodes of a cluster; or of the
	// sentinels, with Master. Needed.
	Addresses []string

	// Cluster: the addresses are those of a cluster. It is taken for one if there are
	// several.
	Cluster bool

	// Master is the name by which sentinels know the master. "": there are none.
	Master string

	// Database is the number of the one to use. A cluster has 0 alone.
	Database int

	// Name is shown by the server for this client, if it permits CLIENT SETNAME. Default "outrider".
	Name string

	// User and Password log in to the server, SentinelUser and SentinelPassword to the
	// sentinels.
	User, Password                 string
	SentinelUser, SentinelPassword string

	// PasswordSource and SentinelPasswordSource, if set, replace the passwords above.
	PasswordSource, SentinelPasswordSource secret.Source

	// Streams make the name of the stream of a message that comes without one.
	Streams route.Rules

	// MaxLen trims a stream to about so many entries with each message, read or not.
	// 0: never.
	MaxLen int64

	// Replicas is how many replicas must have a message before it counts as delivered.
	// Not with a cluster.
	Replicas int

	// AcceptLoss permits a server that reports no append-only file, or that can evict streams.
	// By default, messages for such a server are NotSent until it is corrected.
	AcceptLoss bool

	// Timeout is how long an answer may take. Default 5s.
	Timeout time.Duration

	// MaxInFlight is how many messages go in one pipeline. Default 1000.
	MaxInFlight int

	// TLS is how connections are encrypted. nil: they are not.
	TLS *sink.TLS

	// dial replaces the plain connection in tests.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.Addresses, c.Streams = slices.Clone(c.Addresses), slices.Clone(c.Streams)
	if c.Name == "" {
		c.Name = "outrider"
	}
	if c.Timeout == 0 {
		c.Timeout = 5 * time.Second
	}
	if c.MaxInFlight == 0 {
		c.MaxInFlight = 1000
	}
	if c.dial == nil {
		c.dial = (&net.Dialer{Timeout: dialTimeout}).DialContext
	}
	c.Cluster = c.Cluster || len(c.Addresses) > 1 && c.Master == ""
	return c
}

func (c Config) validate() error {
	var errs []string
	bad := func(format string, args ...any) { errs = append(errs, fmt.Sprintf(format, args...)) }
	if len(c.Addresses) == 0 {
		bad("Addresses is required")
	}
	for i, a := range c.Addresses {
		if _, port, err := net.SplitHostPort(a); err != nil || port == "" || strings.Contains(a, "@") {
			bad("Addresses[%d] is %q; expected host:port", i, redact.URL(a))
		}
	}
	if c.Cluster && c.Master != "" {
		bad("Cluster and Master are mutually exclusive")
	}
	if c.Cluster && c.Database != 0 {
		bad("Database is %d, but Redis Cluster supports only database 0", c.Database)
	}
	if c.Cluster && c.Replicas > 0 {
		bad("Replicas is %d, but waiting for replicas is not supported with Cluster", c.Replicas)
	}
	if c.Database < 0 || c.MaxLen < 0 || c.Replicas < 0 {
		bad("Database, MaxLen and Replicas cannot be negative")
	}
	if c.Timeout < 10*time.Millisecond {
		bad("Timeout is %v; expected at least 10ms", c.Timeout)
	}
	if c.MaxInFlight < 1 {
		bad("MaxInFlight is %d; expected at least 1", c.MaxInFlight)
	}
	if c.User != "" && c.Password == "" && c.PasswordSource == nil || c.SentinelUser != "" && c.SentinelPassword == "" && c.SentinelPasswordSource == nil {
		bad("a user is set without a password")
	}
	if len(errs) > 0 {
		return errors.New("redissink: config: " + strings.Join(errs, "; "))
	}
	return nil
}

// Sink is a sink.Sink to Redis Streams.
type Sink struct {
	cfg       Config
	connector *connector
}

// New makes a Sink. It connects when there is something to send, or to check.
func New(cfg Config) (*Sink, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	encryption, err := tlsfiles.Load(cfg.TLS)
	if err != nil {
		return nil, fmt.Errorf("redissink: config: %w", err)
	}
	return &Sink{cfg: cfg, connector: &connector{cfg: cfg, tls: encryption}}, nil
}

// dialTimeout bounds a connection, and then what it takes to encrypt it.
const dialTimeout = 5 * time.Second

// dialError marks what has failed before anything was sent.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// Capabilities implements sink.Sink.
func (s *Sink) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	if err := s.connector.close(); err != nil {
		return fmt.Errorf("redissink: close: %w", err)
	}
	return nil
}

var _ sink.Sink = (*Sink)(nil)

// LogTo has the client library write what it says of its connections to a logger, at level Debug:
// what matters comes as results. The library has one place for that in a process, and writes to
// standard error by itself.
func LogTo(log *slog.Logger) { redis.SetLogger(logger{log}) }

type logger struct{ *slog.Logger }

func (l logger) Printf(ctx context.Context, format string, args ...any) {
	l.DebugContext(ctx, "redis: "+fmt.Sprintf(format, args...))
}
