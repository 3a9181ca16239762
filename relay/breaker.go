package relay

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// breaker guards one destination for all leases of the relay.
//
// It is not one of the libraries' breakers, for three reasons. What it refuses
// must stay in hand, in order, instead of failing. It judges by messages, of
// which one call brings thousands with results of all sorts, and only some
// sorts speak of the destination. And on recovery it lets through a growing
// portion instead of everything, or the backlog would knock the destination
// over again.
//
// Open: nothing is sent but one message now and then; the workers choose a
// different one each time, so that a message which itself is the cause cannot
// keep the breaker open. Ramping: portions of 1, 2, 4 ... messages, and a
// destination that throttles is taken back here too. Closed: no bound.
type breaker struct {
	cfg  Breaker
	dest *destination

	delivered atomic.Uint64 // messages, since the start

	mu         sync.Mutex
	state      CircuitState
	retryAt    time.Duration // nothing is sent before
	backoffs   int           // probes or throttled portions in a row
	unknowns   int           // in a row
	prober     waker         // whose probe is out
	lastProber waker         // whose was the last one
	waiting    map[waker]bool
	window     int // Ramping: how many may be out
	inFlight   int // how many of them are
	err        string

	openedAt time.Duration
	told     bool // people know that it opened
	parts    parts
	troubled atomic.Bool // parts has something to learn from what is delivered
}

func newBreaker(cfg Breaker, d *destination) *breaker {
	return &breaker{cfg: cfg, dest: d, waiting: map[waker]bool{}}
}

// ticket is the right to send n messages.
type permit struct {
	n     int
	state CircuitState // in which it was given
}

// take asks to send up to want messages. Without a right, wait is when to ask
// again; 0 means that the worker is poked.
func (b *breaker) take(w waker, want int) (t permit, wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state == CircuitClosed {
		return permit{want, CircuitClosed}, 0
	}
	if rests, wait := b.rests(w); rests {
		return permit{}, wait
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

// rests reports whether w may send nothing now, not even a probe, and for how
// long; 0 means that it is poked. mu is held.
func (b *breaker) rests(w waker) (bool, time.Duration) {
	at := b.dest.relay.now()
	b.waiting[w] = true
	switch {
	case at < b.retryAt:
		return true, b.retryAt - at
	case b.state != CircuitOpen:
		return false, 0
	case b.prober != nil:
		return true, 0
	}
	// Another worker's turn comes first, if it takes it.
	if turn := b.retryAt + b.cfg.Base; b.lastProber == w && len(b.waiting) > 1 && at < turn {
		return true, turn - at
	}
	return false, 0
}

// unused gives back what was not needed of a ticket. Who has asked meanwhile may
// have it.
func (b *breaker) unused(w waker, t permit, n int) permit {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case n == 0:
		return t
	case t.state == CircuitRamping:
		b.inFlight = max(0, b.inFlight-n)
	case t.state == CircuitOpen && b.prober == w:
		b.prober = nil
	}
	for o := range b.waiting {
		if o != w {
			o.signal()
		}
	}
	t.n -= n
	return t
}

// tally is what a number of results say of the destination.
type tally struct {
	delivered   int
	refused     int // a definite no, which needs somebody who says it
	rejected    int // those that lie in the message
	unknown     int
	isolated    int // of the unknown ones, those that are no evidence of an outage
	held        int // by the sink
	unreachable int
	throttled   int
	partial     int           // unreachable or throttled, and the sink says that others get through
	retryAfter  time.Duration // longest RetryAfter among throttled ones
	recovered   int           // delivered, and turned away before
	repeated    int           // unreachable, throttled or unknown, and turned away before
	bypassed    int           // those of them behind which others had got through
	err         error
}

// count adds a result.
func (t *tally) count(r *sink.Result) {
	switch {
	case r.Status == sink.Delivered:
		t.delivered++
		return
	case r.Status == sink.Reject:
		t.refused++
		t.rejected++
		return
	case r.Part && unavailable(r):
		t.partial++
	case r.Class == sink.ClassUnreachable && r.Status != sink.Unknown: // a message can cause a lost connection
		t.unreachable++
	case r.Class == sink.ClassThrottled:
		t.throttled++
		t.retryAfter = max(t.retryAfter, r.RetryAfter)
	case r.Status == sink.NotSent && r.Class == sink.ClassHeld:
		t.held++
		return
	case r.Status == sink.Retry && r.Class != sink.ClassTimeout:
		t.refused++
		return
	default:
		t.unknown++
	}
	if r.Err != nil {
		t.err = r.Err
	}
}

func (t *tally) add(o tally) {
	t.delivered += o.delivered
	t.refused += o.refused
	t.rejected += o.rejected
	t.unknown += o.unknown
	t.isolated += o.isolated
	t.held += o.held
	t.unreachable += o.unreachable
	t.throttled += o.throttled
	t.partial += o.partial
	t.retryAfter = max(t.retryAfter, o.retryAfter)
	t.recovered += o.recovered
	t.repeated += o.repeated
	t.bypassed += o.bypassed
	if o.err != nil {
		t.err = o.err
	}
}

// finding is what the breaker makes of results.
type assessment struct {
	down            bool // keep what was not delivered in hand
	keepClaimed     bool // keep what was turned away in hand
	partial         bool // only a part is down
	othersDelivered bool // others got through since the call began

	failures int // consecutive times the message being classified was throttled, unreachable or unanswered
}

// feed tells the breaker of new results of a call, of which sum are all so far.
func (b *breaker) feed(c *call, t, sum tally) assessment {
	total := b.delivered.Add(uint64(t.delivered))
	f := assessment{othersDelivered: total > c.deliveredBefore}
	if t.delivered > 0 {
		b.dest.lastSuccess.Store(int64(b.dest.relay.now()))
	}
	if t.delivered > 0 && t.unreachable+t.unknown+t.throttled+t.partial == 0 && c.permit.state == CircuitClosed && !b.troubled.Load() {
		b.mu.Lock()
		b.unknowns = 0
		b.mu.Unlock()
		return f
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.parts.note(&t, b.dest.relay.now(), 2*b.cfg.Cap)
	b.troubled.Store(b.parts.last != 0)
	if t.delivered+t.refused > 0 {
		b.unknowns = 0
	} else if !f.othersDelivered {
		b.unknowns += t.unknown - t.isolated
	}
	switch {
	case t.unreachable > 0 && !b.parts.down():
		if sum.delivered == 0 || b.state == CircuitOpen {
			b.open(t.err)
		}
		f.keepClaimed = true // of a call of which some got through, the rest shows at once whether others do
	case b.unknowns >= b.cfg.Unknowns && !b.parts.down():
		b.open(t.err)
	case t.throttled > 0 && !b.parts.full() && sum.throttled >= sum.delivered && t.retryAfter <= b.cfg.Cap && b.state != CircuitOpen:
		b.throttle(sum)
		f.keepClaimed = true
	}
	f.down, f.partial = b.state == CircuitOpen, b.parts.down()
	f.keepClaimed = f.keepClaimed || f.down
	return f
}

// open begins an outage. mu is held.
func (b *breaker) open(err error) {
	if err != nil {
		b.err = errorText(err)
	}
	if b.state == CircuitOpen {
		b.announce(false)
		return
	}
	at := b.dest.relay.now()
	b.backoffs, b.window, b.inFlight = 0, 0, 0
	b.openedAt, b.retryAt = at, at+jitter(b.cfg.Base)
	b.become(CircuitOpen)
}

// throttle makes portions small and rests, for at least as long as asked. mu
// is held.
func (b *breaker) throttle(sum tally) {
	at, pause := b.dest.relay.now(), sum.retryAfter
	if b.state == CircuitClosed || at >= b.retryAt {
		if sum.delivered > 0 {
			b.backoffs = 0
		}
		pause = max(pause, doubled(b.cfg.Base, b.cfg.Cap, b.backoffs))
		b.backoffs++
		b.window = max(1, sum.delivered)
	}
	b.retryAt = max(b.retryAt, at+jitter(pause))
	if b.state == CircuitClosed {
		b.inFlight = 0
	}
	b.become(CircuitRamping)
}

// done tells the breaker that a call has ended, with all its results.
func (b *breaker) done(w waker, c *call) {
	if c.permit.state == CircuitClosed {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	sum := &c.total
	if c.permit.state == CircuitRamping {
		b.inFlight = max(0, b.inFlight-c.permit.n)
		if b.state == CircuitRamping && (sum.throttled == 0 || b.parts.full()) && sum.delivered+sum.rejected > 0 {
			b.grow()
		}
		b.pokeAll()
		return
	}
	if b.prober != w {
		return
	}
	b.prober = nil
	if b.state != CircuitOpen {
		return
	}
	if sum.delivered+sum.refused+sum.throttled+sum.partial == 0 && !b.parts.down() {
		b.backoffs++
		b.retryAt = b.dest.relay.now() + jitter(doubled(b.cfg.Base, b.cfg.Cap, b.backoffs))
		b.pokeAll()
		return
	}
	b.recover(sum.throttled > 0, sum.retryAfter)
}

// slow tells the breaker that a call goes on for long: what it waits for takes no
// place in the ramp from now on.
func (b *breaker) slow(c *call) {
	if c.permit.state != CircuitRamping {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.inFlight = max(0, b.inFlight-c.permit.n)
	c.permit.state = CircuitClosed
	if b.state == CircuitRamping && c.total.throttled == 0 && c.total.delivered > 0 {
		b.grow()
	}
	b.pokeAll()
}

// recover ends an outage: somebody has answered. mu is held.
func (b *breaker) recover(throttled bool, wish time.Duration) {
	at := b.dest.relay.now()
	b.openedAt, b.retryAt, b.backoffs, b.unknowns = 0, 0, 0, 0
	b.window, b.inFlight = 2, 0
	if throttled {
		b.window, b.retryAt = 1, at+jitter(max(wish, b.cfg.Base))
	}
	b.become(CircuitRamping)
	if !throttled {
		b.isBack()
	}
}

// isBack says so where its being down was told. mu is held.
func (b *breaker) isBack() {
	if b.told {
		b.dest.relay.log.Info("destination recovered", "destination", b.dest.Name)
	}
	b.told = false
}

// grow doubles the portion, and ends the ramp when it is a full claim. mu is
// held.
func (b *breaker) grow() {
	b.backoffs = 0
	b.window *= 2
	if b.window > b.dest.relay.cfg.MaxRecords {
		b.err = ""
		b.become(CircuitClosed)
	}
}

// become changes the state and tells everybody. mu is held.
func (b *breaker) become(s CircuitState) {
	if b.state != s {
		b.state = s
		r := b.dest.relay
		if r.cfg.Hooks.Circuit != nil {
			r.cfg.Hooks.Circuit(b.dest.Name, s)
		}
		switch s {
		case CircuitOpen:
			b.announce(true)
		case CircuitClosed:
			b.isBack()
		}
	}
	b.pokeAll()
}

// announce says that the destination is down: of one that comes and goes not each
// time, but of every outage that lasts, and its end only where its beginning was
// told. mu is held.
func (b *breaker) announce(opens bool) {
	log, id := b.dest.relay.log, "open "+b.dest.Name
	if !b.told && (opens || log.wouldLog(id)) {
		b.told = log.rateLimited(id, "destination unavailable; events wait without using retry attempts",
			"destination", b.dest.Name, "error", b.err)
	}
}

// pokeAll makes workers ask again. mu is held.
func (b *breaker) pokeAll() {
	for w := range b.waiting {
		w.signal()
	}
	if b.state != CircuitOpen {
		clear(b.waiting)
	}
}

// forget takes out a worker that has ended.
func (b *breaker) forget(w waker) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.waiting, w)
	if b.lastProber == w {
		b.lastProber = nil
	}
	if b.prober == w {
		b.prober = nil
		b.pokeAll()
	}
}

func (b *breaker) show(h *DestinationHealth) {
	b.mu.Lock()
	defer b.mu.Unlock()
	h.Circuit, h.Error, h.Delivered = b.state.String(), b.err, b.delivered.Load()
	if b.openedAt != 0 {
		h.Down = b.dest.relay.now() - b.openedAt
	}
}

// mayRest is rests for who does not send at once.
func (b *breaker) mayRest(w waker) (bool, time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.state == CircuitClosed {
		return false, 0
	}
	return b.rests(w)
}

// isAway reports whether a relay that stops has nothing to wait for: the destination is down, or
// wants to be left alone for a while.
func (b *breaker) isAway() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state == CircuitOpen || b.state == CircuitRamping && b.retryAt-b.dest.relay.now() > time.Second
}

// stuck reports whether nothing but single messages goes out, in vain.
func (b *breaker) stuck() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state == CircuitOpen || b.state == CircuitRamping && b.backoffs >= sureOfPart
}
