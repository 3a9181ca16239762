// Package awsbatch is the sink that sqssink and snssink share. It encodes messages, groups them into
// batch requests and classifies the responses. Each of those packages supplies the calls of its SDK.
package awsbatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// The limits of both services.
const (
	// MaxEntries is the number of messages in a request.
	MaxEntries = 10
	// MaxMessageBytes is the largest MaximumMessageSize of a queue or topic.
	MaxMessageBytes = 1 << 20
	// DefaultTopicBytes is the MaximumMessageSize of a topic that does not set it.
	DefaultTopicBytes = 256 << 10
)

// API is the calls of one service. Each makes at most one request.
type API interface {
	// Locate returns the queue URL or topic ARN.
	Locate(ctx context.Context, t awstarget.Target) (string, error)
	// Send returns the outcomes in the response. The ID of an entry is its index.
	Send(ctx context.Context, at Location, entries []*Entry) ([]Outcome, error)
	// Describe returns the attributes of a queue or topic.
	Describe(ctx context.Context, at Location) (map[string]string, error)
}

// Location is where a request goes.
type Location struct{ Region, Address string }

// Outcome is the response to one entry of a request.
type Outcome struct {
	ID string
	// MessageID is set if the entry was accepted, and the other fields if Failed is true.
	MessageID           string
	Failed, SenderFault bool
	Code, Message       string
}

// Client contains the options of an SDK client.
type Client struct {
	HTTP        *http.Client
	Credentials aws.CredentialsProvider
	Endpoint    *string
}

// Config is documented in the Config types of sqssink and snssink.
type Config struct {
	Service                   awstarget.Service
	Region, Account, Endpoint string
	Credentials               aws.CredentialsProvider
	Targets                   route.Rules
	Destination               string
	Attributes                []string
	FairQueues                bool
	Timeout                   time.Duration
	MaxInFlight               int
	TLS                       *sink.TLS
	// Dial replaces the plain connection in tests.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.Targets, c.Attributes = slices.Clone(c.Targets), slices.Clone(c.Attributes)
	c.Timeout, c.MaxInFlight = cmp.Or(c.Timeout, 10*time.Second), cmp.Or(c.MaxInFlight, 64)
	if c.Dial == nil {
		c.Dial = (&net.Dialer{Timeout: c.Timeout}).DialContext
	}
	return c
}

func (c Config) resolve(target string) (awstarget.Target, error) {
	t, err := awstarget.Defaults{Region: c.Region, Account: c.Account, HasEndpoint: c.Endpoint != ""}.Resolve(c.Service, target)
	if err != nil {
		return t, fmt.Errorf("invalid %s %q: %w", c.Service.Noun(), redactTarget(target), err)
	}
	return t, nil
}

func (c Config) validate() error {
	var problems []string
	bad := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if !awstarget.IsRegion(c.Region) {
		bad("Region is %q; expected a region such as eu-west-1", c.Region)
	}
	if c.Account != "" && !awstarget.IsAccount(c.Account) {
		bad("Account is %q; expected 12 digits", c.Account)
	}
	if u, err := url.Parse(c.Endpoint); c.Endpoint != "" && (err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https") {
		bad("Endpoint must be an HTTP URL without credentials")
	}
	if c.TLS != nil && strings.HasPrefix(c.Endpoint, "http:") {
		bad("TLS requires an https:// Endpoint")
	}
	if c.Credentials == nil {
		bad("Credentials is required")
	}
	for _, target := range c.Targets.Constants() {
		if _, err := c.resolve(target); err != nil {
			bad("%v", err)
		}
	}
	if err := awstarget.CheckPinned(c.Attributes); err != nil {
		bad("Attributes: %v", err)
	}
	if c.Timeout < 10*time.Millisecond {
		bad("Timeout is %v; expected at least 10ms", c.Timeout)
	}
	if c.MaxInFlight < 1 {
		bad("MaxInFlight is %d; expected at least 1", c.MaxInFlight)
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}

// Sink sends to the queues or topics of one destination.
type Sink struct {
	cfg       Config
	api       API
	encoder   encoder
	transport *http.Transport
	// slots has an element for each request in flight, of all calls of Publish.
	slots chan struct{}
}

// New returns a Sink. It performs no network I/O.
func New(cfg Config, connect func(Client) API) (*Sink, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	files, err := tlsfiles.Load(cfg.TLS)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: cfg.Dial, ForceAttemptHTTP2: true, TLSHandshakeTimeout: cfg.Timeout,
		MaxIdleConnsPerHost: cfg.MaxInFlight, IdleConnTimeout: 30 * time.Second,
		WriteBufferSize: 32 << 10, // a typical request then takes one write
	}
	if files != nil {
		files.Install(transport)
	}
	client := Client{
		// A redirect would send the messages and the session token to another host.
		HTTP:        &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
		Credentials: aws.CredentialsProviderFunc(credentialsOfExchange),
	}
	if cfg.Endpoint != "" {
		client.Endpoint = &cfg.Endpoint
	}
	return &Sink{cfg: cfg, api: connect(client), encoder: newEncoder(cfg), transport: transport, slots: make(chan struct{}, cfg.MaxInFlight)}, nil
}

// Capabilities declares Deduplicates if every route leads to a FIFO target.
func (s *Sink) Capabilities() sink.Capabilities {
	standard := func(r route.Rule) bool { return !strings.HasSuffix(r.To.String(), ".fifo") }
	return sink.Capabilities{Order: true, Deduplicates: len(s.cfg.Targets) > 0 && !slices.ContainsFunc(s.cfg.Targets, standard)}
}

// Close closes the connections.
func (s *Sink) Close() { s.transport.CloseIdleConnections() }
