package relay

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/sink"
)

// ruleBreaker is the circuit breaker of the events that match a BreakerRule. While it is
// open, they wait in the store at no cost, except for an occasional probe. Their failures
// do not count toward the destination's breaker. It is safe for concurrent use.
type ruleBreaker struct {
	BreakerRule
	destination string
	log         *logger
	random      *backoff.Source

	mu           sync.Mutex
	open         bool
	unknowns     int           // consecutive
	probes       int           // consecutive failed probes
	retryAt      time.Duration // the time of the next probe
	lastDelivery time.Duration
	failures     map[string]ruleFailure // by row

	err      string
	openedAt time.Duration
	logged   bool // the opening was logged, so the closing is logged too
}

// ruleFailure is the history of an event whose target was unavailable or did not respond.
type ruleFailure struct {
	count    int
	at       time.Duration // of the last failure
	bypassed bool          // a matching event was delivered since the failure before
	isolated bool          // bypassed was true for this failure or an earlier one
}

// admit asks to send one event. If delay is not 0, the event must wait for that long.
func (b *ruleBreaker) admit(now time.Duration) (delay time.Duration, probe bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open {
		return 0, false
	}
	if now >= b.retryAt {
		b.probes++
		b.retryAt = now + b.random.Jitter(b.probeInterval())
		return 0, true
	}
	return b.delayLocked(now), false
}

// delay returns how long a matching event must wait, or 0 if the breaker is closed.
func (b *ruleBreaker) delay(now time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open {
		return 0
	}
	return b.delayLocked(now)
}

// delayLocked spreads events over 16 slots. The first slot provides the next probe. More
// slots would cost the store a claim and a commit each.
func (b *ruleBreaker) delayLocked(now time.Duration) time.Duration {
	return max(0, b.retryAt-now) + time.Duration(1+rand.New(b.random).IntN(16))*b.probeInterval()/16
}

func (b *ruleBreaker) probeInterval() time.Duration {
	return doubled(b.Breaker.Base, b.Breaker.Cap, b.probes)
}

// observe takes the results of the matching events in a call.
func (b *ruleBreaker) observe(t *tally, callBegan, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if t.delivered > 0 {
		b.lastDelivery, b.probes = now, 0
	}
	if t.delivered+t.refused > 0 && t.throttled == 0 {
		if b.logged {
			b.log.Info("circuit breaker closed; delivery of matching events resumed", "destination", b.destination, "breaker", b.Name)
		}
		b.open, b.unknowns, b.probes, b.logged = false, 0, 0, false
		return
	}
	if b.lastDelivery <= callBegan {
		b.unknowns += t.unknown
	}
	if t.err != nil {
		b.err = errorText(t.err)
	}
	retryAfter := min(t.retryAfter, b.Breaker.Cap) // a longer one applies only to its own event
	if b.open {
		b.retryAt = max(b.retryAt, now+retryAfter)
		return
	}
	if t.unreachable+t.throttled == 0 && b.unknowns < b.Breaker.Unknowns {
		return
	}
	b.open, b.openedAt, b.retryAt = true, now, now+b.random.Jitter(max(b.Breaker.Base, retryAfter))
	b.logged = b.log.rateLimited("open "+b.destination+" "+b.Name, "circuit breaker opened; only matching events wait, without using retry attempts",
		"destination", b.destination, "breaker", b.Name, "error", errtext.Logged(b.err), errtext.Unreachable(b.err))
}

// record updates the history of an event. It reports whether the result is a failure that
// does not affect all matching events, and must therefore not count toward this breaker.
func (b *ruleBreaker) record(row string, r *sink.Result, callBegan, now time.Duration) (specific bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !unavailable(r) && r.Status != sink.Unknown {
		if r.Class != sink.ClassHeld {
			delete(b.failures, row)
		}
		return false
	}
	if b.failures == nil || len(b.failures) >= maxHistory {
		b.failures = map[string]ruleFailure{}
	}
	f := b.failures[row]
	bypassed := f.count > 0 && b.lastDelivery >= f.at || b.lastDelivery > callBegan
	f = ruleFailure{count: f.count + 1, at: now, bypassed: bypassed, isolated: bypassed || f.isolated}
	b.failures[row] = f
	return f.bypassed || f.isolated && r.Status == sink.Unknown
}

func (b *ruleBreaker) failureOf(row string) ruleFailure {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failures[row]
}

// cause returns the error to store with a deferred event.
func (b *ruleBreaker) cause() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return deferredBecause(b.err)
}

func (b *ruleBreaker) report(h *DestinationHealth, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.open {
		h.Breakers = append(h.Breakers, BreakerHealth{b.Name, max(0, now-b.openedAt), b.err})
	}
}
