package relay

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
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
	random    *backoff.Source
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
	early      earlyProbes
	retryNext  bool // see permit.retry

	failingSince time.Duration // the first failure after the last response
	disconnected bool          // the latest failure was of the connection

	err      string
	openedAt time.Duration
	logged   bool // the outage was logged, so the recovery is logged too
}

func newBreaker(d *Destination, cfg *Config, log *logger) *breaker {
	return &breaker{cfg: d.Breaker, name: d.Name, maxWindow: cfg.MaxRecords, log: log, random: cfg.random, onChange: cfg.Hooks.Circuit,
		waiting: map[waker]bool{}}
}

// permit allows a call with up to n messages.
type permit struct {
	n      int
	state  CircuitState // when it was granted
	window int          // the breaker's, while ramping
	early  bool         // only for an untried event; see earlyProbes
	shared bool         // the call has only its retryShare of the window
	freed  bool         // the call is slow, and no longer occupies the window
	// retry prefers a refused event as the probe after throttling. New events would otherwise use
	// up a small quota, and all retries would fail as in a partial outage.
	retry bool
}

// isProbe reports whether the call tests the destination with a single message.
func (p permit) isProbe() bool { return p.state == CircuitOpen || p.window == 1 }

// acquire requests a permit for up to want messages. If it is empty or early, the worker asks
// again at retryAt, or when it is signaled.
func (b *breaker) acquire(w waker, want int, now time.Duration) (p permit, retryAt time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state == CircuitClosed {
		return permit{n: want}, 0
	}
	if ok, retryAt := b.allowsLocked(w, now); !ok {
		earlyAt := b.early.next()
		if earlyAt != 0 && now >= earlyAt {
			return permit{n: 1, state: CircuitOpen, early: true}, retryAt
		}
		next := alarm{retryAt}
		next.set(earlyAt)
		return permit{}, next.at
	}
	if b.state == CircuitOpen {
		b.prober, b.lastProber = w, w
		delete(b.waiting, w)
		return permit{n: 1, state: CircuitOpen}, 0
	}
	n := min(want, b.window-b.inFlight)
	if n <= 0 {
		return permit{}, 0
	}
	b.inFlight += n
	p = permit{n: n, state: CircuitRamping, window: b.window, retry: b.retryNext && b.partial.first.delivered > 0}
	b.retryNext = false
	return p, 0
}

// probedUntried records that an untried event is sent as a probe.
func (b *breaker) probedUntried(now time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.early.used++
	b.early.pause(&b.cfg, now)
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
	if used == p.n || p.early {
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
	p.n = used
	return p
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
		b.unknowns, b.failingSince, b.early.used = 0, 0, 0
	} else if !othersDelivered {
		b.unknowns += t.unknown - t.isolated
	}
	if t.failures() > 0 {
		b.failingSince = cmp.Or(b.failingSince, now)
		b.disconnected = t.disconnected > 0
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
		// If only some events are throttled, they serve their Retry-After in the store, and the others need not.
		a.keepClaimed = !b.partial.retriesFailMore() || t.repeated < t.throttled && b.early.exhausted()
		if a.keepClaimed {
			b.early.hold(now + b.random.Jitter(total.retryAfter))
		}
		// Long after the last delivery, retries would only take the turns of the other probes.
		b.retryNext = b.backoffs < partialOutageEvidence && (!p.retry || t.repeated == 0)
		if t.repeated < t.throttled && b.partial.retriesRecover() { // a limit that all events share
			b.early.exhaust()
		}
		b.throttle(total, now)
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
		b.freeWindow(p, (total.throttled == 0 || b.partial.throttled()) && total.delivered+total.rejected > 0)
		return
	}
	responded := total.delivered+total.refused+total.throttled+total.partial > 0 || b.partial.detected()
	if p.early {
		if b.state == CircuitOpen && responded || b.state == CircuitRamping && total.delivered > 0 && now < b.retryAt {
			b.startRamp(total, now)
		}
		return
	}
	if b.prober != w {
		return
	}
	b.prober = nil
	if b.state != CircuitOpen {
		return
	}
	if !responded {
		b.backoffs++
		b.retryAt = now + b.random.Jitter(doubled(b.cfg.Base, b.cfg.Cap, b.backoffs))
		b.signalWaiting()
		return
	}
	b.startRamp(total, now)
}

// releaseSlow frees the part of the window that a slow call occupies. It returns the permit
// that the call keeps, with which a later success still enlarges the window.
func (b *breaker) releaseSlow(p permit, total *tally) permit {
	if p.state != CircuitRamping || p.freed {
		return p
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.freeWindow(p, total.throttled == 0 && total.delivered > 0)
	if total.delivered == 0 {
		p.freed = true
		return p
	}
	return permit{n: p.n, window: p.window}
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

// outage is what a worker must know to have other events claimed for the next probe.
type outage struct {
	onlyProbing  bool // only single messages are sent, without success
	disconnected bool // the destination seems to accept no connection at all
	someEvents   bool // some events keep failing while others are delivered
	ramping      bool
	since        time.Duration
	retryAt      time.Duration // the end of the latest backoff
	earlyAt      time.Duration // see earlyProbes.next
}

func (b *breaker) outage() outage {
	b.mu.Lock()
	defer b.mu.Unlock()
	return outage{
		onlyProbing:  b.state == CircuitOpen || b.state == CircuitRamping && b.backoffs > 1,
		disconnected: b.disconnected && b.partial.retries.failed == 0,
		someEvents:   b.partial.retriesFailMore(),
		ramping:      b.state == CircuitRamping,
		since:        cmp.Or(b.failingSince, b.retryAt), retryAt: b.retryAt, earlyAt: b.early.next(),
	}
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
	b.openedAt, b.retryAt = now, now+b.random.Jitter(b.cfg.Base)
	b.early.pause(&b.cfg, now)
	b.setState(CircuitOpen)
}

// throttle shrinks the window and backs off, at least until the time that the destination has requested.
func (b *breaker) throttle(total tally, now time.Duration) {
	var delay time.Duration
	if b.state == CircuitClosed || now >= b.retryAt {
		if total.delivered > 0 {
			b.backoffs = 0
		}
		delay = doubled(b.cfg.Base, b.cfg.Cap, b.backoffs)
		b.backoffs++
		b.window = max(1, total.delivered)
	}
	b.retryAt = max(b.retryAt, b.early.heldUntil, now+b.random.Jitter(delay))
	b.early.pause(&b.cfg, now)
	if b.state == CircuitClosed {
		b.inFlight = 0
	}
	b.setState(CircuitRamping)
}

// startRamp ends an outage after a probe got a response.
func (b *breaker) startRamp(probe *tally, now time.Duration) {
	b.openedAt, b.backoffs, b.unknowns = 0, 0, 0
	b.retryAt = max(now, b.early.heldUntil)
	b.window, b.inFlight = max(2, b.window), 0
	if probe.throttled > 0 {
		b.window, b.retryAt = 1, now+b.random.Jitter(max(probe.retryAfter, b.cfg.Base))
		b.early.hold(b.retryAt)
	}
	b.setState(CircuitRamping)
	if probe.throttled == 0 {
		b.logRecovery()
	}
}

// freeWindow frees a permit's places in the window. If their call succeeded, the window grows by
// their number, so it doubles once however many calls have shared it. It also doubles if there was
// too little to send, so that light traffic closes the breaker too.
func (b *breaker) freeWindow(p permit, succeeded bool) {
	if !p.freed {
		b.inFlight = max(0, b.inFlight-p.n)
	}
	if b.state == CircuitRamping && succeeded {
		b.backoffs = 0
		b.window += p.n
		if !p.shared && b.inFlight == 0 {
			b.window = max(b.window, 2*p.window)
		}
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
			"destination", b.name, "error", errtext.Logged(b.err), errtext.Unreachable(b.err))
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
