package natssink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

// Config sets up a Sink.
type Config struct {
	// URLs are the servers, nats://host:port or tls://host:port. Needed.
	URLs []string

	// Name names this client to the servers. Default "outrider".
	Name string

	// Destination names the destination that the sink is for: it tells its
	// messages from those of others that bring the same events to the same
	// stream. Not to be changed while messages may be repeated. Empty: a
	// message's subject does that.
	Destination string

	// Subjects make the subject of a message that comes without one, and are
	// looked up by Check where they do not depend on the event.
	Subjects route.Rules

	// Stream is the one that has to take the messages: where another has their subject, they are
	// refused as no_target, and tried again. Default: whichever listens.
	Stream string

	// AckTimeout is how long a message may take to its acknowledgement. What
	// has none by then is reported Unknown. Default 5s.
	AckTimeout time.Duration

	// MaxInFlight is how many messages of one call are on their way at once,
	// each of another key. Default 512.
	MaxInFlight int

	// At most one way to log in: User with Password, Token, the seed file of
	// an nkey, or a credentials file (JWT and seed).
	User, Password string
	Token          string
	NKeyFile       string
	CredsFile      string

	// PasswordSource and TokenSource, if set, replace Password and Token.
	PasswordSource, TokenSource secret.Source

	// InboxPrefix begins the subjects on which acknowledgements come, where the user may
	// subscribe to no others: without dot or wildcard at its end. Default _INBOX.
	InboxPrefix string

	// TLS is how connections are encrypted. nil: as the server asks for,
	// with the host's authorities.
	TLS *sink.TLS

	// TLSFirst starts TLS before the server's greeting, for servers with handshake_first.
	TLSFirst bool

	// Logger is told, at level Debug, if no server answers at first: Check and
	// what is published say so too. And, as a warning, of what a stream drops
	// as a copy although it was sent once. nil: nobody is.
	Logger *slog.Logger

	// dial replaces the plain connection in tests.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.URLs = slices.Clone(c.URLs)
	c.Subjects = slices.Clone(c.Subjects)
	if c.Name == "" {
		c.Name = "outrider"
	}
	if c.AckTimeout == 0 {
		c.AckTimeout = 5 * time.Second
	}
	if c.MaxInFlight == 0 {
		c.MaxInFlight = 512
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.dial == nil {
		c.dial = (&net.Dialer{Timeout: 5 * time.Second}).DialContext
	}
	return c
}

func (c Config) validate() error {
	var errs []string
	bad := func(format string, args ...any) { errs = append(errs, fmt.Sprintf(format, args...)) }
	if len(c.URLs) == 0 {
		bad("URLs is required")
	}
	for i, u := range c.URLs {
		if p, err := url.Parse(u); err != nil || p.Host == "" {
			bad("URLs[%d] is %q; expected nats://host:port", i, redact.URL(u))
		}
	}
	if c.AckTimeout < 10*time.Millisecond {
		bad("AckTimeout is %v; expected at least 10ms", c.AckTimeout)
	}
	if c.MaxInFlight < 1 {
		bad("MaxInFlight is %d; expected at least 1", c.MaxInFlight)
	}
	ways := 0
	for _, given := range []bool{c.User != "", c.Token != "" || c.TokenSource != nil, c.NKeyFile != "", c.CredsFile != ""} {
		if given {
			ways++
		}
	}
	if ways > 1 {
		bad("User, Token, NKeyFile and CredsFile are mutually exclusive, but %d are set", ways)
	}
	if p := c.InboxPrefix; strings.HasSuffix(p, ".") || strings.ContainsAny(p, " *>") {
		bad("InboxPrefix is %q; expected a subject prefix such as _INBOX_relay", p)
	}
	if (c.Password != "" || c.PasswordSource != nil) && c.User == "" {
		bad("Password requires User")
	}
	for _, subject := range c.Subjects.Constants() {
		if err := checkSubject(subject); err != nil {
			bad("Subjects has a rule with an invalid target: %v", err)
		}
	}
	if len(errs) > 0 {
		return errors.New("natssink: config: " + strings.Join(errs, "; "))
	}
	return nil
}

// dialer is what the client library takes for one.
type dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Dial implements nats.CustomDialer.
func (d dialer) Dial(network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return d(ctx, network, address)
}

// options are the client library's, all but the handlers and the login.
func (c Config) options() ([]nats.Option, error) {
	opts := []nats.Option{
		nats.Name(c.Name),
		nats.SetCustomDialer(dialer(c.dial)),
		nats.MaxReconnects(-1),
		nats.RetryOnFailedConnect(true),
		nats.IgnoreAuthErrorAbort(),
		nats.ReconnectWait(100 * time.Millisecond),
		nats.ReconnectJitter(50*time.Millisecond, 50*time.Millisecond),
		// What cannot be sent now is not kept to be sent later: the relay
		// would have to take it for sent.
		nats.ReconnectBufSize(-1),
		// A peer that takes no more bytes would keep Publish for a minute.
		nats.FlusherTimeout(c.AckTimeout),
	}
	if c.InboxPrefix != "" {
		opts = append(opts, nats.CustomInboxPrefix(c.InboxPrefix))
	}
	if c.TLSFirst {
		opts = append(opts, nats.TLSHandshakeFirst())
	}
	if c.TLS != nil {
		tc, err := tlsfiles.Load(c.TLS)
		if err != nil {
			return nil, fmt.Errorf("natssink: config: %w", err)
		}
		opts = append(opts, encryption(tc))
	}
	return opts, nil
}
