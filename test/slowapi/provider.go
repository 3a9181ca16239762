package slowapi

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Provider behaves like an AI API. It answers a POST request whose body is SITE with "about SITE", and
// charges for each call that it accepts, even a repeated one. Refusals and polls are free.
//
// A site's prefix selects the answer: "long-" is late, "streamed-" comes byte by byte, and "oversized-" always
// gets 429. "job-" starts a remote job, which gets 202 until it is ready; the same Idempotency-Key polls it.
// The first call for "lost-" is paid, but its connection is closed without an answer.
// The header Job-Age has its age in seconds, which is two hours for "job-stuck-".
type Provider struct {
	t       testing.TB
	address string
	server  *httptest.Server

	mu        sync.Mutex
	ledger    ledger
	incident  incident
	quotaLeft int
	quotaEnds time.Time
	jobs      map[string]bool // started and not yet collected, by idempotency key
	jobsReady bool
	gate      chan struct{} // delays the answers until it is closed; can be nil
}

// incident is a reason to refuse the calls of all customers. The zero value refuses none.
type incident struct {
	status     int
	code       string     // the response's body
	retryAfter retryAfter // nil omits the header
	quota      int        // the calls that are still accepted in each retryPeriod
}

// retryAfter formats a header that requests a wait until the given time, rounded up.
type retryAfter func(time.Time) string

func inSeconds(until time.Time) string { return fmt.Sprint(int(time.Until(until).Seconds()) + 1) }
func asDate(until time.Time) string    { return until.Add(time.Second).UTC().Format(http.TimeFormat) }

// NewProvider listens on a loopback port until the test ends.
func NewProvider(t testing.TB) *Provider {
	t.Helper()
	p := &Provider{t: t, address: fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t)), jobs: map[string]bool{}}
	p.ledger.paid = map[string]int{}
	p.listen()
	t.Cleanup(func() { p.server.Close() })
	return p
}

// URL returns the address for the application's calls.
func (p *Provider) URL() string { return "http://" + p.address }

func (p *Provider) listen() {
	listener, err := new(net.ListenConfig).Listen(p.t.Context(), "tcp", p.address)
	if err != nil {
		p.t.Fatal(err)
	}
	p.server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(p.serve)}}
	p.server.Config.SetKeepAlivesEnabled(false) // so that an outage is always a refused connection
	p.server.Start()
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	site := string(body)
	if !p.admit(w, site, r.Header.Get("Idempotency-Key")) {
		return
	}
	p.passGate(r.Context())
	parts, duration := []string{"about " + site}, time.Duration(0)
	switch {
	case strings.HasPrefix(site, "lost-") && p.snapshot().paid[site] == 1:
		panic(http.ErrAbortHandler)
	case strings.HasPrefix(site, "long-"):
		duration = longCall()
	case strings.HasPrefix(site, "streamed-"):
		parts, duration = strings.Split(parts[0], ""), longCall()
	}
	for _, part := range parts {
		select {
		case <-time.After(duration / time.Duration(len(parts))):
			fmt.Fprint(w, part)
			_ = http.NewResponseController(w).Flush() // a lost connection ends the context
		case <-r.Context().Done():
			return
		}
	}
}

// admit records a call, and reports whether it gets its answer. Otherwise it writes the response.
func (p *Provider) admit(w http.ResponseWriter, site, key string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.incident.quota == 0 || now.After(p.quotaEnds) {
		p.quotaLeft, p.quotaEnds = p.incident.quota, now.Add(retryPeriod())
	}
	switch {
	case strings.HasPrefix(site, "oversized-"):
		p.refuse(w, now, incident{status: http.StatusTooManyRequests, code: "request_too_large", retryAfter: inSeconds})
		return false
	case p.incident.status != 0 && p.quotaLeft == 0:
		p.refuse(w, now, p.incident)
		return false
	case p.jobs[key]:
		p.ledger.polls++
	default:
		p.ledger.paid[site]++
		p.quotaLeft--
	}
	p.jobs[key] = strings.HasPrefix(site, "job-") && !p.jobsReady
	age := "1"
	if strings.HasPrefix(site, "job-stuck-") {
		p.jobs[key], age = true, "7200"
	}
	if p.jobs[key] {
		w.Header().Set("Job-Age", age)
		w.WriteHeader(http.StatusAccepted)
	}
	return !p.jobs[key]
}

func (p *Provider) refuse(w http.ResponseWriter, now time.Time, i incident) {
	until := now.Add(time.Second) // the shortest hold without a delay
	if i.retryAfter != nil {
		until = p.quotaEnds
		w.Header().Set("Retry-After", i.retryAfter(until))
	}
	p.ledger.refusals = append(p.ledger.refusals, refusal{now, until})
	w.Header().Set("WWW-Authenticate", "Bearer") // required with 401
	w.WriteHeader(i.status)
	fmt.Fprint(w, i.code)
}

func (p *Provider) setIncident(i incident) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.incident, p.quotaEnds = i, time.Time{}
}

// closeGate delays the answers to later calls until open is called.
func (p *Provider) closeGate() (open func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	gate := make(chan struct{})
	p.gate, p.ledger.delayed = gate, 0
	return sync.OnceFunc(func() { close(gate) })
}

func (p *Provider) passGate(ctx context.Context) {
	p.mu.Lock()
	gate := p.gate
	p.ledger.delayed++
	p.mu.Unlock()
	if gate != nil {
		select {
		case <-gate:
		case <-ctx.Done():
		}
	}
}

func (p *Provider) finishJobs() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.jobsReady = true
}

func (p *Provider) snapshot() ledger {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.ledger
	l.paid = maps.Clone(l.paid)
	return l
}
