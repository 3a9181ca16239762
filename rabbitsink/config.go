package rabbitsink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

// Config sets up a Sink.
type Config struct {
	// URLs are the nodes of one cluster, amqp://host:5672/vhost or amqps://. They are
	// tried in turn. Needed.
	URLs []string

	// Name is shown by the server for this client. Default "outrider".
	Name string

	// User and Password log in. Default: what the URL says, or guest.
	User, Password string

	// PasswordSource, if set, replaces Password.
	PasswordSource secret.Source

	// Places make the place of a message that comes without one: EXCHANGE/ROUTING_KEY,
	// or /QUEUE for the default exchange. Check looks up those that do not depend on the
	// event.
	Places route.Rules

	// ConfirmTimeout is how long a message may take to its confirm. What has none by then
	// is reported Unknown. If a node confirms nothing for that long and reports no alarm,
	// the next of the URLs is tried. Default 10s.
	ConfirmTimeout time.Duration

	// MaxInFlight is how many messages of one call are on their way at once, each of
	// another key. Default 1000.
	MaxInFlight int

	// TLS is how connections to amqps:// are encrypted. nil: with the host's authorities.
	TLS *sink.TLS

	// dial replaces the plain connection in tests.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.URLs = slices.Clone(c.URLs)
	c.Places = slices.Clone(c.Places)
	if c.Name == "" {
		c.Name = "outrider"
	}
	if c.ConfirmTimeout == 0 {
		c.ConfirmTimeout = 10 * time.Second
	}
	if c.MaxInFlight == 0 {
		c.MaxInFlight = 1000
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
		if p, err := url.Parse(u); err != nil || p.Host == "" || p.Scheme != "amqp" && p.Scheme != "amqps" {
			bad("URLs[%d] is invalid; expected amqp://host:5672/vhost or amqps://host:5671/vhost", i) // it may hold a password
		} else if c.TLS != nil && p.Scheme != "amqps" {
			bad("URLs[%d] uses amqp://, but TLS requires amqps://", i)
		}
	}
	if c.ConfirmTimeout < 10*time.Millisecond {
		bad("ConfirmTimeout is %v; expected at least 10ms", c.ConfirmTimeout)
	}
	if c.MaxInFlight < 1 {
		bad("MaxInFlight is %d; expected at least 1", c.MaxInFlight)
	}
	if (c.Password != "" || c.PasswordSource != nil) && c.User == "" {
		bad("Password requires User")
	}
	for _, to := range c.Places.Constants() {
		if _, err := parsePlace(to); err != nil {
			bad("Places has a rule with an invalid target: %v", err)
		}
	}
	if len(errs) > 0 {
		return errors.New("rabbitsink: config: " + strings.Join(errs, "; "))
	}
	return nil
}

// place is where a message goes.
type place struct{ exchange, key string }

// maxName is how many bytes AMQP has for a short text.
const maxName = 255

// parsePlace reads EXCHANGE/ROUTING_KEY.
func parsePlace(to string) (place, error) {
	exchange, key, _ := strings.Cut(to, "/")
	switch {
	case exchange == "" && key == "":
		return place{}, fmt.Errorf("%q names neither an exchange nor a queue; expected EXCHANGE/ROUTING_KEY or /QUEUE", to)
	case len(exchange) > maxName, len(key) > maxName:
		return place{}, fmt.Errorf("%.40q... is too long: exchange names and routing keys are limited to %d bytes", to, maxName)
	}
	return place{exchange, key}, nil
}
