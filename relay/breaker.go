package relay

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// breaker is the circuit breaker of a destination, shared by its workers.
//
//   - Closed: there is no limit.
//   - Open: only probes are sent, one message at a time. Workers take turns.
//   - Ramping: a window of 1, 2, 4 ... messages is in flight, so that the backlog does
//     not overload a destination that has just recovered or that throttles.
//
// A general-purpose breaker does not fit. Refused messages must stay claimed and in order
// instead of failing, and one call has thousands of results, of which only some indicate
// an outage.
type breaker struct {
	cfg       Breaker
	name      string // of the destination
	maxWindow int    // a larger window closes the breaker
	log       *logger
	onChange  func(destination string, s CircuitState) // can be nil

	recentFailures atomic.Bool // partial.tracking, readable without mu

	mu         sync.Mutex
	state      CircuitState
	retryAt    time.Duration // nothing is sent before
	backoffs   int           // consecutive failed probes or throttled windows
	unknowns   int           // consecutive unknown results
	prober     waker         // the worker whose probe is in flight
	lastProber waker
	waiting    map[waker]bool
	window     int // while ramping
	inFlight   int // of the window
	partial    partialOutage

	err      string
	openedAt time.Duration
	logged   bool // the outage was logged, so the recovery is logged too
}

func newBreaker(d *Destination, cfg *Config, log *logger) *breaker {
	return &breaker{cfg: d.Breaker, name: d.Name, maxWindow: cfg.MaxRecords, log: log, onChange: cfg.Hooks.Circuit,
		waiting: map[waker]bool{}}
}

// permit allows a call with up to n messages.
type permit struct {
	n     int
	state CircuitState // when it was granted
}

// isProbe reports whether the call tests the destination with a single message.
func (p permit) isProbe() bool { return p.state != CircuitClosed && p.n == 1 }

// acquire requests a permit for up to want messages. If the permit is empty, the worker asks
// again at retryAt, or when it is signaled.
func (b *breaker) acquire(w waker, want int, now time.Duration) (p permit, retryAt time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state == CircuitClosed {
		return permit{want, CircuitClosed}, 0
	}
	if ok, retryAt := b.allowsLocked(w, now); !ok {
		return permit{}, retryAt
	}
	if b.state == CircuitOpen {
		b.prober, b.lastProber = w, w
		delete(b.waiting, w)
		return permit{1, CircuitOpen}, 0
	}
	n := min(want, b.window-b.inFlight)
	if n <= 0 {
		return permit{}, 0
	}
	b.inFlight += n
	return permit{n, CircuitRamping}, 0
}

// allows reports whether a worker could send at least a probe. It acquires nothing.
func (b *breaker) allows(w waker, now time.Duration) (ok bool, retryAt time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state == CircuitClosed {
		return true, 0
	}
	return b.allowsLocked(w, now)
}

func (b *breaker) allowsLocked(w waker, now time.Duration) (ok bool, retryAt time.Duration) {
	b.waiting[w] = true
	switch {
	case now < b.retryAt:
		return false, b.retryAt
	case b.state != CircuitOpen:
		return true, 0
	case b.prober != nil:
		return false, 0
	}
	// The last prober yields to the others for a while.
	if turn := b.retryAt + b.cfg.Base; b.lastProber == w && len(b.waiting) > 1 && now < turn {
		return false, turn
	}
	return true, 0
}

// shrink reduces a permit to the messages that were used, and offers the rest to other workers.
func (b *breaker) shrink(w waker, p permit, used int) permit {
	if used == p.n {
		return p
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case p.state == CircuitRamping:
		b.inFlight = max(0, b.inFlight-(p.n-used))
	case p.state == CircuitOpen && b.prober == w:
		b.prober = nil
	}
	for other := range b.waiting {
		if other != w {
			other.signal()
		}
	}
	return permit{used, p.state}
}

// assessment is the state of the destination after some results.
type assessment struct {
	down            bool // the breaker is open
	keepClaimed     bool // resend unavailable messages from memory, not through the store
	partial         bool // only a part of the destination is down
	othersDelivered bool // a message was delivered since the call began
}

// observe takes the new results t of a call. total includes its earlier results.
func (b *breaker) observe(p permit, t, total tally, othersDelivered bool, now time.Duration) assessment {
	a := assessment{othersDelivered: othersDelivered}
	b.mu.Lock()
	defer b.mu.Unlock()
	if t.delivered > 0 && t.failures() == 0 && p.state == CircuitClosed && !b.partial.tracking() {
		b.unknowns = 0
		return a
	}
	b.partial.observe(&t, now, 2*b.cfg.Cap)
	b.recentFailures.Store(b.partial.tracking())
	if t.delivered+t.refused > 0 {
		b.unknowns = 0
	} else if !othersDelivered {
		b.unknowns += t.unknown - t.isolated
	}
	switch {
	case t.unreachable > 0 && !b.partial.detected():
		if total.delivered == 0 || b.state == CircuitOpen {
			b.open(t.err, now)
		}
		a.keepClaimed = true // if some were delivered, resending the rest shows whether it is down
	case b.unknowns >= b.cfg.Unknowns && !b.partial.detected():
		b.open(t.err, now)
	case t.throttled > 0 && !b.partial.throttled() && total.throttled >= total.delivered &&
		t.retryAfter <= b.cfg.Cap && b.state != CircuitOpen:
		b.throttle(total, now)
		a.keepClaimed = true
	}
	a.down, a.partial = b.state == CircuitOpen, b.partial.detected()
	a.keepClaimed = a.keepClaimed || a.down
	return a
}

// release returns the permit of a finished call, whose results are total.
func (b *breaker) release(w waker, p permit, total *tally, now time.Duration) {
	if p.state == CircuitClosed {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.state == CircuitRamping {
		b.freeWindow(p.n, (total.throttled == 0 || b.partial.throttled()) && total.delivered+total.rejected > 0)
		return
	}
	if b.prober != w {
		return
	}
	b.prober = nil
	if b.state != CircuitOpen {
		return
	}
	if total.delivered+total.refused+total.throttled+total.partial == 0 && !b.partial.detected() {
		b.backoffs++
		b.retryAt = now + jitter(doubled(b.cfg.Base, b.cfg.Cap, b.backoffs))
		b.signalWaiting()
		return
	}
	b.startRamp(total, now)
}

// releaseSlow frees the part of the window that a slow call occupies. It returns the permit
// that the call keeps.
func (b *breaker) releaseSlow(p permit, total *tally) permit {
	if p.state != CircuitRamping {
		return p
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.freeWindow(p.n, total.throttled == 0 && total.delivered > 0)
	return permit{p.n, CircuitClosed}
}

// forget removes a worker that has exited.
func (b *breaker) forget(w waker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.waiting, w)
	if b.lastProber == w {
		b.lastProber = nil
	}
	if b.prober == w {
		b.prober = nil
		b.signalWaiting()
	}
}

// down reports whether the breaker is open, or will send nothing for more than a second.
func (b *breaker) down(now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state == CircuitOpen || b.state == CircuitRamping && b.retryAt-now > time.Second
}

// onlyProbing reports whether only single messages are sent, without success.
func (b *breaker) onlyProbing() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state == CircuitOpen || b.state == CircuitRamping && b.backoffs >= partialOutageEvidence
}

func (b *breaker) report(h *DestinationHealth, now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	h.Circuit, h.Error = b.state.String(), b.err
	if b.openedAt != 0 {
		h.Down = max(0, now-b.openedAt)
	}
}

// The remaining methods require mu.

func (b *breaker) open(err error, now time.Duration) {
	if err != nil {
		b.err = errorText(err)
	}
	if b.state == CircuitOpen {
		b.logOutage(false)
		return
	}
	b.backoffs, b.window, b.inFlight = 0, 0, 0
	b.openedAt, b.retryAt = now, now+jitter(b.cfg.Base)
	b.setState(CircuitOpen)
}

// throttle shrinks the window and backs off for at least the delay that the destination requested.
func (b *breaker) throttle(total tally, now time.Duration) {
	delay := total.retryAfter
	if b.state == CircuitClosed || now >= b.retryAt {
		if total.delivered > 0 {
			b.backoffs = 0
		}
		delay = max(delay, doubled(b.cfg.Base, b.cfg.Cap, b.backoffs))
		b.backoffs++
		b.window = max(1, total.delivered)
	}
	b.retryAt = max(b.retryAt, now+jitter(delay))
	if b.state == CircuitClosed {
		b.inFlight = 0
	}
	b.setState(CircuitRamping)
}

// startRamp ends an outage after a probe got a response.
func (b *breaker) startRamp(probe *tally, now time.Duration) {
	b.openedAt, b.retryAt, b.backoffs, b.unknowns = 0, 0, 0, 0
	b.window, b.inFlight = 2, 0
	if probe.throttled > 0 {
		b.window, b.retryAt = 1, now+jitter(max(probe.retryAfter, b.cfg.Base))
	}
	b.setState(CircuitRamping)
	if probe.throttled == 0 {
		b.logRecovery()
	}
}

// freeWindow frees n places in the window. If their call succeeded, the window doubles.
func (b *breaker) freeWindow(n int, succeeded bool) {
	b.inFlight = max(0, b.inFlight-n)
	if b.state == CircuitRamping && succeeded {
		b.backoffs = 0
		b.window *= 2
		if b.window > b.maxWindow {
			b.err = ""
			b.setState(CircuitClosed)
		}
	}
	b.signalWaiting()
}

func (b *breaker) setState(s CircuitState) {
	if b.state != s {
		b.state = s
		if b.onChange != nil {
			b.onChange(b.name, s)
		}
		switch s {
		case CircuitOpen:
			b.logOutage(true)
		case CircuitClosed:
			b.logRecovery()
		}
	}
	b.signalWaiting()
}

// logOutage is rate-limited, for destinations that flap. If the start of an outage was
// suppressed, a later failed probe logs it.
func (b *breaker) logOutage(starts bool) {
	id := "open " + b.name
	if !b.logged && (starts || b.log.wouldLog(id)) {
		b.logged = b.log.rateLimited(id, "destination unavailable; events wait without using retry attempts",
			"destination", b.name, "error", errtext.Logged(b.err))
	}
}

func (b *breaker) logRecovery() {
	if b.logged {
		b.log.Info("destination recovered", "destination", b.name)
	}
	b.logged = false
}

func (b *breaker) signalWaiting() {
	for w := range b.waiting {
		w.signal()
	}
	if b.state != CircuitOpen {
		clear(b.waiting)
	}
}
