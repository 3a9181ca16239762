package relay

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

// circuit is the breaker of some events of a destination, as of those of one type. While it
// is open they wait in the store, each with its key and at no cost, but for one now and then
// that is sent to see. The destination's own breaker hears nothing of what opens it: whether
// all is down is for the other events to tell.
type circuit struct {
	BreakerRule
	dest *destination

	mu       sync.Mutex
	isOpen   bool
	unknowns int           // in a row
	failed   int           // probes in a row
	until    time.Duration // none is sent before
	through  time.Duration // when the last one was delivered
	openedAt time.Duration
	err      string // what opened it
	told     bool   // people know that it did
	turned   map[string]lone
}

// lone is what a circuit knows of an event that was turned away, or had no answer.
type lone struct {
	times    int
	at       time.Duration // when last
	alone    bool          // others of the circuit got through since the time before: it is not all of them
	isolated bool          // alone was true for this failure or an earlier one
}

// circuitOf is the one that an event has beside the destination's, or nil.
func (d *destination) circuitOf(r *outrider.Record) *circuit {
	for _, c := range d.circuits {
		if c.Match(r) {
			return c
		}
	}
	return nil
}

// enter asks to send one event, which may be the one that is sent to see. If it may not, wait is
// when it is to be tried again.
func (c *circuit) enter() (wait time.Duration, probe bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isOpen {
		return 0, false
	}
	if now := c.dest.relay.now(); now >= c.until {
		c.failed++
		c.until = now + jitter(c.pause())
		return 0, true
	}
	return c.rest(), false
}

// pause is between two probes. mu is held.
func (c *circuit) pause() time.Duration { return doubled(c.Breaker.Base, c.Breaker.Cap, c.failed) }

// rest is how long an event waits that may not be sent: some come soon, to be the next probe,
// and the others in a few lots, as each costs the store a claim and a commit. mu is held.
func (c *circuit) rest() time.Duration {
	return max(0, c.until-c.dest.relay.now()) + time.Duration(1+rand.N(16))*c.pause()/16
}

// rests is rest for an event that was sent in vain, and 0 if the circuit is closed.
func (c *circuit) rests() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isOpen {
		return 0
	}
	return c.rest()
}

// feed tells what became of events that were sent in a call that began at a time.
func (c *circuit) feed(t *tally, began time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, log := c.dest.relay.now(), c.dest.relay.log
	if t.delivered > 0 {
		c.through, c.failed = now, 0
	}
	if t.delivered+t.refused > 0 && t.throttled == 0 {
		if c.told {
			log.Info("circuit breaker closed; delivery of matching events resumed", "destination", c.dest.Name, "breaker", c.Name)
		}
		c.isOpen, c.unknowns, c.failed, c.told = false, 0, 0, false
		return
	}
	if c.through <= began {
		c.unknowns += t.unknown
	}
	if t.err != nil {
		c.err = errorText(t.err)
	}
	wish := min(t.retryAfter, c.Breaker.Cap) // a longer one is for the event to keep that was answered so
	if c.isOpen {
		c.until = max(c.until, now+wish)
		return
	}
	if t.unreachable+t.throttled == 0 && c.unknowns < c.Breaker.Unknowns {
		return
	}
	c.isOpen, c.openedAt, c.until = true, now, now+jitter(max(c.Breaker.Base, wish))
	c.told = log.rateLimited("open "+c.dest.Name+" "+c.Name, "circuit breaker opened; only matching events wait, without using retry attempts",
		"destination", c.dest.Name, "breaker", c.Name, "error", c.err)
}

// isAlone remembers a result, and reports whether it speaks of the event alone, or of a part of
// what the circuit is for.
func (c *circuit) isAlone(row string, r *sink.Result, began time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !unavailable(r) && r.Status != sink.Unknown {
		if r.Class != sink.ClassHeld {
			delete(c.turned, row)
		}
		return false
	}
	if c.turned == nil || len(c.turned) >= maxHistory {
		c.turned = map[string]lone{}
	}
	l := c.turned[row]
	alone := l.times > 0 && c.through >= l.at || c.through > began
	l = lone{l.times + 1, c.dest.relay.now(), alone, alone || l.isolated}
	c.turned[row] = l
	return l.alone || l.isolated && r.Status == sink.Unknown
}

func (c *circuit) of(row string) lone {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.turned[row]
}

// feedCircuits tells circuits of results, and leaves the rest of what they say in t.
func (w *worker) feedCircuits(t *tally, c *call, fresh []int) {
	of := map[*circuit]*tally{}
	for _, j := range fresh {
		r := &c.results[j]
		if w.drain.canceled && r.Status != sink.Delivered {
			continue
		}
		own := w.dest.circuitOf(c.claim.record(int(c.indexes[j])))
		if own == nil {
			t.count(r)
			continue
		}
		if of[own] == nil {
			of[own] = &tally{}
		}
		if !own.isAlone(c.claim.record(int(c.indexes[j])).Row, r, c.began) {
			x := *r
			x.Part = false // of the destination, and that is what the circuit is for
			of[own].count(&x)
		}
	}
	for own, sum := range of {
		own.feed(sum, c.began)
		sum.refused += sum.throttled
		sum.unreachable, sum.throttled, sum.unknown, sum.retryAfter, sum.err = 0, 0, 0, 0, nil
		t.add(*sum)
	}
}

// putOffByCircuit ends a record whose circuit is open, for now, and reports whether it did.
func (w *worker) putOffByCircuit(k *activeClaim, i int) bool {
	own := w.dest.circuitOf(k.record(i))
	if own == nil {
		return false
	}
	wait, probe := own.enter()
	if wait == 0 {
		if probe { // what is behind it waits for its answer
			w.keys.pause(k.record(i).Key, w.relay.now())
		}
		return false
	}
	w.passed++
	w.end1(k, i, k.waiting(i, wait, sink.ClassUnreachable, own.why()))
	return true
}

// why is what is said of an event that is put off.
func (c *circuit) why() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return fmt.Errorf("%w: %s", errDeferred, c.err)
}

func (c *circuit) show(h *DestinationHealth) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isOpen {
		h.Breakers = append(h.Breakers, BreakerHealth{c.Name, c.dest.relay.now() - c.openedAt, c.err})
	}
}
