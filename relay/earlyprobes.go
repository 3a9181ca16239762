package relay

import "time"

// maxEarlyProbes is the number of untried events that must fail as probes before others wait for the probe interval.
const maxEarlyProbes = 5

// earlyProbes lets untried events pass a breaker whose delays come from the failures of other events.
type earlyProbes struct {
	used      int           // probes of untried events since the last delivery
	notBefore time.Duration // keeps them apart
	heldUntil time.Duration // the destination has asked for this delay
}

func (e *earlyProbes) exhausted() bool { return e.used >= maxEarlyProbes }

// exhaust allows no early probe until the next delivery.
func (e *earlyProbes) exhaust() { e.used = maxEarlyProbes }

// next returns the time of the next early probe, or 0 if none is left.
func (e *earlyProbes) next() time.Duration {
	if e.exhausted() {
		return 0
	}
	return max(e.notBefore, e.heldUntil)
}

// pause delays the next early probe until the first regular one could have been sent.
func (e *earlyProbes) pause(cfg *Breaker, now time.Duration) { e.notBefore = now + 2*cfg.Base }

// hold applies a Retry-After that concerns the whole destination.
func (e *earlyProbes) hold(until time.Duration) { e.heldUntil = max(e.heldUntil, until) }
