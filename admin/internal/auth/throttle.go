package auth

import (
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider/admin/internal/web"
)

const (
	maxFailures = 10
	// RetryAfter is the time in which a throttled client regains one attempt.
	RetryAfter = 30 * time.Second
	maxClients = 10000
)

// throttle limits failed authentications per client.
type throttle struct {
	mu      sync.Mutex
	clients map[netip.Prefix]*rate.Limiter
}

func newThrottle() *throttle { return &throttle{clients: map[netip.Prefix]*rate.Limiter{}} }

// clientNetwork groups IPv6 addresses by /64, since one host can use all of them.
func clientNetwork(address string) netip.Prefix {
	addr := parseAddress(address)
	return netip.PrefixFrom(addr, min(addr.BitLen(), 64)).Masked()
}

func (t *throttle) check(address string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.clients[clientNetwork(address)]; l != nil && l.Tokens() < 1 {
		return web.NewProblem(http.StatusTooManyRequests, "too many failed sign-in attempts", "try again in "+RetryAfter.String())
	}
	return nil
}

func (t *throttle) fail(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	client := clientNetwork(address)
	if t.clients[client] == nil {
		for other := range t.clients { // evicts a random client when full
			if len(t.clients) < maxClients {
				break
			}
			delete(t.clients, other)
		}
		t.clients[client] = rate.NewLimiter(rate.Every(RetryAfter), maxFailures)
	}
	t.clients[client].Allow()
}
