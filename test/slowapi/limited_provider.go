package slowapi

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"
)

const (
	callTime = time.Second
	// burst is the budget of each rate.
	burst = 5 * time.Second

	// The costs of calls are uniformly distributed, and vary tenfold.
	meanTokens  = 1500
	leastTokens = meanTokens * 2 / 11.0
	mostTokens  = 10 * leastTokens
)

// limits are those of a provider. A zero field is no limit.
type limits struct {
	slots                         int
	requests, tokens, perCustomer perMinute
}

// perMinute is a rate.
type perMinute float64

// timeFor returns how long an amount uses the rate.
func (r perMinute) timeFor(amount float64) time.Duration {
	if r == 0 {
		return 0
	}
	return time.Duration(amount / float64(r) * float64(time.Minute))
}

// schedule is the time until which the accepted calls have used a rate.
type schedule struct{ until time.Time }

func (s schedule) ahead(now time.Time) time.Duration { return max(0, s.until.Sub(now)) }

func (s schedule) plus(now time.Time, d time.Duration) schedule {
	return schedule{now.Add(s.ahead(now) + d)}
}

type call struct {
	at                      time.Time
	instance, key, customer string
	tokens                  float64
	running                 int // calls when it was accepted, including itself
}

// limitedProvider enforces limits on POST /INSTANCE, with the headers Idempotency-Key and Customer. It charges a call
// on arrival, and responds after callTime with the cost in Tokens-Used. Above a limit, it responds with 429 at once.
type limitedProvider struct {
	limits
	hidesCost bool
	url       string
	// intercepted receives an accepted call if a test is waiting for one. That call lasts until resumed is closed.
	intercepted chan call
	resumed     chan struct{}

	mu                 sync.Mutex
	costs              *rand.Rand
	running            int
	ofRequests, ofCost schedule
	ofCustomer         map[string]schedule
	accepted           []call
	arrivals           map[string]int // by key
	refused            map[string]int // by limit
}

func newLimitedProvider(t testing.TB, l limits, hidesCost bool) *limitedProvider {
	t.Helper()
	p := &limitedProvider{
		limits: l, hidesCost: hidesCost, intercepted: make(chan call), resumed: make(chan struct{}), costs: rand.New(rand.NewPCG(1, 1)),
		ofCustomer: map[string]schedule{}, arrivals: map[string]int{}, refused: map[string]int{},
	}
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

func (p *limitedProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := call{instance: r.URL.Path[1:], key: r.Header.Get("Idempotency-Key"), customer: r.Header.Get("Customer")}
	if limit := p.admit(&c); limit != "" {
		w.Header().Set("Retry-After", "1")
		http.Error(w, limit, http.StatusTooManyRequests)
		return
	}
	select {
	case p.intercepted <- c:
		<-p.resumed
	default:
	}
	<-time.After(time.Until(c.at.Add(callTime))) // even if the caller has crashed
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running--
	if !p.hidesCost {
		w.Header().Set("Tokens-Used", fmt.Sprint(c.tokens))
	}
}

// admit records a call, and returns the limit that refuses it, if any.
func (p *limitedProvider) admit(c *call) (limit string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.at = time.Now()
	c.tokens = float64(int(leastTokens + p.costs.Float64()*(mostTokens-leastTokens)))
	p.arrivals[c.key]++
	requests, cost := p.ofRequests.plus(c.at, p.requests.timeFor(1)), p.ofCost.plus(c.at, p.tokens.timeFor(c.tokens))
	switch {
	case p.slots > 0 && p.running >= p.slots:
		limit = "slots"
	case requests.ahead(c.at) > burst:
		limit = "requests"
	case cost.ahead(c.at) > burst:
		limit = "tokens"
	case p.ofCustomer[c.customer].ahead(c.at) > burst: // without this call, which alone can exceed the budget
		limit = "customer"
	}
	if limit != "" {
		p.refused[limit]++
		return limit
	}
	p.ofRequests, p.ofCost = requests, cost
	p.ofCustomer[c.customer] = p.ofCustomer[c.customer].plus(c.at, p.perCustomer.timeFor(1))
	p.running++
	c.running = p.running
	p.accepted = append(p.accepted, *c)
	return ""
}

// acceptedSince returns calls in order of time.
func (p *limitedProvider) acceptedSince(from time.Time) []call {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := len(p.accepted)
	for first > 0 && !p.accepted[first-1].at.Before(from) {
		first--
	}
	return p.accepted[first:]
}

func (p *limitedProvider) arrivalsOf(key string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.arrivals[key]
}

func (p *limitedProvider) refusals() (byLimit map[string]int, total int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.refused {
		total += n
	}
	return maps.Clone(p.refused), total
}

// capacityUsed returns the share of the tightest limit that calls have used in a period.
func (p *limitedProvider) capacityUsed(from, to time.Time, customers int) float64 {
	var busy, requests, tokens, perCustomer time.Duration
	for _, c := range p.acceptedSince(from.Add(-callTime)) {
		if p.slots > 0 {
			busy += max(0, min(callTime, to.Sub(c.at))-max(0, from.Sub(c.at))) / time.Duration(p.slots)
		}
		if !c.at.Before(from) && c.at.Before(to) {
			requests += p.requests.timeFor(1)
			tokens += p.tokens.timeFor(c.tokens)
			perCustomer += p.perCustomer.timeFor(1 / float64(max(1, customers)))
		}
	}
	return max(busy, requests, tokens, perCustomer).Seconds() / to.Sub(from).Seconds()
}
