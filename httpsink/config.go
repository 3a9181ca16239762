package httpsink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/headerfield"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

// Format is how an event becomes a request.
type Format string

// The formats.
const (
	// Webhook is the payload with headers beside it.
	Webhook Format = "webhook"
	// CloudEvent is the payload, with the attributes of CloudEvents 1.0 as headers (binary
	// mode).
	CloudEvent Format = "cloudevents"
	// CloudEventJSON is one JSON object with attributes and payload (structured mode).
	CloudEventJSON Format = "cloudevents-json"
)

// Config sets up a Sink.
type Config struct {
	// URLs make the URL of a message that comes without one.
	URLs route.Rules

	// Format is how an event becomes a request. Default Webhook.
	Format Format

	// Source is the attribute source of CloudEvents: a URI that says who sends. Default
	// "/outrider".
	Source string

	// Secrets sign each request: whsec_ and 24 to 64 bytes in base64 for HMAC-SHA256, whsk_
	// and the key or its seed in base64 for ed25519. Several are for the time in which
	// receivers change from one to the next. None: requests are not signed.
	Secrets []string

	// Headers go with each request, such as Authorization.
	Headers map[string]string

	// SecretSources and HeaderSources add signing keys and headers whose values change.
	// They are called for each request. While one fails or is invalid, nothing is sent.
	SecretSources []secret.Source
	HeaderSources map[string]secret.Source

	// Success are the statuses that say that a message has arrived. Default: 200 to 299.
	Success []int

	// AnswerType is the content type that a successful response must have, such as application/json.
	// Status 204 is exempt. Default: any, but an HTML page, such as a login page, is a failed attempt.
	// Set it to text/html for an endpoint that responds with pages.
	AnswerType string

	// Timeout is how long a request may take, from dialling to the end of the answer.
	// Default 15s, and one hour for a TaskSink.
	Timeout time.Duration

	// MaxPerHost is how many requests a host gets at once. Default 64.
	MaxPerHost int

	// MaxPerSecond is how many requests a host gets in a second from this sink; others may
	// have theirs. Default 0: any number.
	MaxPerSecond int

	// MaxInFlight is how many messages of one call are on their way, or wait for their
	// host, each of another key. Default 512.
	MaxInFlight int

	// Allow are networks that may be called although they are not public, such as
	// 10.0.0.0/8 or 127.0.0.1/32.
	Allow []netip.Prefix

	// TLS is how https connections are encrypted. nil: with the host's authorities.
	TLS *sink.TLS

	// dial replaces connections, and the guard with them, in tests.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.URLs, c.Secrets, c.Allow, c.Headers = slices.Clone(c.URLs), slices.Clone(c.Secrets), slices.Clone(c.Allow), maps.Clone(c.Headers)
	c.Success, c.SecretSources, c.HeaderSources = slices.Clone(c.Success), slices.Clone(c.SecretSources), maps.Clone(c.HeaderSources)
	if c.Format == "" {
		c.Format = Webhook
	}
	if c.Source == "" {
		c.Source = "/outrider"
	}
	if c.Timeout == 0 {
		c.Timeout = 15 * time.Second
	}
	if c.MaxPerHost == 0 {
		c.MaxPerHost = 64
	}
	if c.MaxInFlight == 0 {
		c.MaxInFlight = 512
	}
	return c
}

func (c Config) validate() ([]signer, error) {
	var errs []string
	bad := func(format string, args ...any) { errs = append(errs, fmt.Sprintf(format, args...)) }
	if !slices.Contains([]Format{Webhook, CloudEvent, CloudEventJSON}, c.Format) {
		bad("Format is %q; expected %s, %s or %s", c.Format, Webhook, CloudEvent, CloudEventJSON)
	}
	if _, err := url.Parse(c.Source); err != nil {
		bad("Source is %q; expected a URI", redact.URL(c.Source))
	}
	if c.Timeout < 10*time.Millisecond {
		bad("Timeout is %v; expected at least 10ms", c.Timeout)
	}
	if c.MaxPerSecond < 0 {
		bad("MaxPerSecond is %d; expected 0 or more", c.MaxPerSecond)
	}
	if c.MaxPerHost < 1 || c.MaxInFlight < 1 {
		bad("MaxPerHost and MaxInFlight must be at least 1")
	}
	for _, code := range c.Success {
		if code < 200 || code > 299 {
			bad("Success contains %d; expected status codes from 200 to 299", code)
		}
	}
	for name, value := range c.Headers {
		if err := headerfield.Check(name, value); err != nil {
			bad("Headers: %v", err)
		}
	}
	signers := make([]signer, len(c.Secrets))
	for i, secret := range c.Secrets {
		var err error
		if signers[i], err = newSigner(secret); err != nil {
			bad("Secrets[%d]: %v", i, err)
		}
	}
	for _, to := range c.URLs.Constants() {
		if _, err := parseURL(to); err != nil {
			bad("URLs has a rule with an invalid target: %v", err)
		}
	}
	if len(errs) > 0 {
		return nil, errors.New("httpsink: config: " + strings.Join(errs, "; "))
	}
	return signers, nil
}

// severalHosts reports whether rules lead to more than one, as far as they tell.
func severalHosts(rules route.Rules) bool {
	first := ""
	for _, r := range rules {
		_, host, whole := strings.Cut(r.To.String(), "://")
		host, _, _ = strings.Cut(host, "/")
		if !whole || strings.Contains(host, "{") || first != "" && host != first {
			return true
		}
		first = host
	}
	return false
}

// parseURL reads the URL of an endpoint.
func parseURL(to string) (*url.URL, error) {
	u, err := url.Parse(to)
	switch {
	case err != nil:
		return nil, errors.New("cannot parse the URL") // its text may hold a secret
	case u.Scheme != "http" && u.Scheme != "https", u.Host == "":
		return nil, fmt.Errorf("invalid endpoint URL %s; expected https://host/path", redact.URL(to))
	case u.User != nil:
		return nil, fmt.Errorf("URL %s contains credentials; use an Authorization header instead", redact.URL(to))
	}
	return u, nil
}

// errForbidden is about an address.
var errForbidden = errors.New(cause.NotAllowed)

// guard looks at the address that is about to be dialled: a name can lead to another one
// than when it was looked at before.
func (c Config) guard(_, address string, _ syscall.RawConn) error {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	ip := at.Addr().Unmap().WithZone("")
	for _, p := range c.Allow {
		if p.Contains(ip) {
			return nil
		}
	}
	if !public(ip) {
		return fmt.Errorf("%s: %w", ip, errForbidden)
	}
	return nil
}

// inner are networks that are nobody's or not everybody's, besides those that package netip
// knows (RFC 6890 and its successors).
var inner = func() (out []netip.Prefix) {
	for _, p := range []string{
		"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "240.0.0.0/4",
		"::/96", "::ffff:0:0:0/96", "64:ff9b::/96", "64:ff9b:1::/48", "100::/64", "2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20", "5f00::/16", "fec0::/10",
	} {
		out = append(out, netip.MustParsePrefix(p))
	}
	return out
}()

func public(ip netip.Addr) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !slices.ContainsFunc(inner, func(p netip.Prefix) bool { return p.Contains(ip) })
}
