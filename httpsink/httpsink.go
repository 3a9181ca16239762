// Package httpsink is the sink to HTTP endpoints, as of webhooks.
//
// # What is sent
//
// One POST per message to the URL that the rules make, with the payload as its body and the
// content type of the event. By default it follows the Standard Webhooks specification:
// webhook-id is the event's id, the same over all tries, webhook-timestamp the time of this
// one, and webhook-signature has a signature for each of Config.Secrets. The headers of
// [sink.Headers] go with it as outrider-NAME, with dashes in place of underscores (outrider-type,
// outrider-aggregate-id, ...), outrider-key unless the event is unordered; traceparent and the
// event's own headers go under their own names, unless HTTP has a meaning for them.
// Config.Format has it sent as a CloudEvent instead, signed all the same.
//
// Delivered means that the endpoint has answered with a status of 2xx. What it has answered
// is not read beyond a few kilobytes. Receivers go by webhook-id to tell copies.
//
// # Whom it calls
//
// Redirects are not followed: they may lead anywhere, and turn a POST into a GET. Of the
// addresses that a name has, only public ones are dialled, whatever it has resolved to before;
// Config.Allow names the networks of one's own. Proxies of the environment are not used.
//
// # Order
//
// The next message of a key is sent when the one before it has been answered; those of other
// keys meanwhile, up to Config.MaxPerHost at once for each host. There is no order over calls that
// overlap.
//
// # Statuses
//
//	no rule, or not a URL              Reject  no_target
//	410                                Reject  no_target
//	2xx with an HTML page              Retry   no_target  unless AnswerType is text/html
//	404                                Retry   no_target
//	3xx                                Retry   no_target
//	401, 403, 407                      Retry   auth
//	413                                Reject  oversize
//	429, 503                           Retry   throttled  not before Retry-After
//	408, 425, and 5xx but for          Retry   refused
//	502, 504, 520 to 526 and 530       Unknown timeout
//	any other 4xx                      Reject  refused
//	a header that HTTP cannot carry    Reject  invalid
//	an address that is not allowed     Retry   auth
//	no connection                      NotSent unreachable
//	the host has not answered of late  NotSent unreachable
//	more than MaxPerSecond             NotSent throttled
//	a malformed response               Retry   refused
//	connection lost on the way         Unknown unreachable
//	no answer in time                  Unknown timeout
//	behind a failure of its key        NotSent held
//
// If the only host denies access to three messages in a row, further denials are NotSent auth,
// until it responds otherwise. A message that is throttled more than 20 times, with deliveries
// to its host in between, is Retry refused.
//
// A 5xx, a 408, a malformed response and a 2xx that is not accepted set Result.MayHaveArrived.
//
// The receipt of a delivered message is the status. Of a refused one the first kilobyte of the
// answer is kept as evidence.
package httpsink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/fanout"
	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/sink"
)

// Sink is a sink.Sink to HTTP endpoints.
type Sink struct {
	cfg         Config
	credentials atomic.Pointer[credentials]
	transport   *http.Transport
	now         func() time.Time
	several     bool // hosts, by the rules there are

	mu        sync.Mutex
	hosts     map[string]*host
	hostsMost int // of them, before some are forgotten

	// keepsLines is set for tasks, whose errors can have a stack trace.
	keepsLines bool
}

// maxConnectTimeout keeps an unreachable host from occupying a slot for the whole timeout of a task.
const maxConnectTimeout = 30 * time.Second

// New makes a Sink.
func New(cfg Config) (*Sink, error) {
	cfg = cfg.withDefaults()
	signers, err := cfg.validate()
	if err != nil {
		return nil, err
	}
	connectTimeout := min(cfg.Timeout, maxConnectTimeout)
	dialer := net.Dialer{Timeout: connectTimeout, Control: cfg.guard}
	t := &http.Transport{
		DialContext: dialer.DialContext, ForceAttemptHTTP2: true, TLSHandshakeTimeout: connectTimeout,
		MaxIdleConnsPerHost: cfg.MaxPerHost, IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: 64 << 10,
	}
	if cfg.dial != nil {
		t.DialContext = cfg.dial
	}
	files, err := tlsfiles.Load(cfg.TLS)
	if err != nil {
		return nil, fmt.Errorf("httpsink: config: %w", err)
	}
	files.Install(t)
	s := &Sink{cfg: cfg, transport: t, now: time.Now, hosts: map[string]*host{}, several: severalHosts(cfg.URLs)}
	s.credentials.Store(&credentials{keys: cfg.Secrets, signers: signers, headers: cfg.Headers, echoes: [2]*regexp.Regexp{valuesOf(cfg.Headers)}})
	return s, nil
}

// Capabilities implements sink.Sink.
func (s *Sink) Capabilities() sink.Capabilities { return sink.Capabilities{Order: true} }

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.transport.CloseIdleConnections()
	return nil
}

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) {
	var breaker hostBreaker
	fanout.Publish(ctx, b, s.cfg.MaxInFlight, errStopped, func(i int) sink.Result { return s.deliver(ctx, &b, &b.Messages[i], &breaker) })
}

var (
	errStopped = errors.New("publish canceled before the message was sent")
	errCut     = errors.New("publish canceled while the message was in flight")
)

var _ sink.Sink = (*Sink)(nil)
