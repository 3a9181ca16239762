package refusal

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/sink"
)

const (
	// ProbeInterval is the time between the requests to an endpoint during an outage.
	ProbeInterval = time.Second
	// maxProbeInterval applies to each group when many groups share that rate.
	maxProbeInterval = 10 * time.Second
)

// pacing limits the requests of a group during its outage.
type pacing struct {
	paced          bool
	probeAt        time.Time     // when the next row may be claimed
	throttledUntil time.Time     // no request may start before
	unshared       bool          // throttledUntil has changed since the last call of Share
	backoff        time.Duration // the last delay after throttling without Retry-After
}

// delay applies a refusal, and returns Verdict.Hold.
func (p *pacing) delay(r Refusal, now time.Time, probeInterval time.Duration) time.Duration {
	if r.Result.Class != sink.ClassThrottled {
		p.probeAt = now.Add(probeInterval)
		return 0
	}
	wait := r.Result.RetryAfter
	if wait == 0 && !now.Before(p.throttledUntil) {
		p.backoff = max(ProbeInterval, min(2*p.backoff, r.RetryDelay))
		wait = p.backoff
	}
	if until := now.Add(wait); until.After(p.throttledUntil) {
		p.throttledUntil, p.unshared = until, true
	}
	return cmp.Or(wait, p.backoff, ProbeInterval)
}

func (p *pacing) wait() time.Duration {
	return max(0, time.Until(p.probeAt), time.Until(p.throttledUntil))
}

// probeInterval returns the time between the probes of one group. It requires t.mu.
func (t *Tracker) probeInterval() (interval time.Duration) {
	for _, g := range t.groups {
		if g.paced {
			interval += ProbeInterval
		}
	}
	return min(interval, maxProbeInterval)
}

// probeAll lets all groups probe at once, because the endpoint has recovered. It requires t.mu.
func (t *Tracker) probeAll() {
	for _, g := range t.groups {
		g.probeAt = time.Time{}
	}
}

// Held returns the groups of which no row may be claimed now, with the remaining times.
func (t *Tracker) Held() (held map[string]time.Duration) {
	if !t.tracking.Load() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, g := range t.groups {
		if wait := g.wait(); wait > 0 {
			held = put(held, name, wait)
		}
	}
	return held
}

// Paced reports whether rows must be claimed one at a time, because a group has an outage.
// The empty name stands for any group.
func (t *Tracker) Paced(group string) bool {
	if !t.tracking.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, g := range t.groups {
		if g.paced && (group == "" || group == name) {
			return true
		}
	}
	return false
}

// Claimed delays the next claim of a group that has an outage.
func (t *Tracker) Claimed(group string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[group]; g != nil && g.paced {
		g.probeAt = time.Now().Add(t.probeInterval())
	}
}

// Throttled returns how long a claimed row of a group must wait before it is sent.
func (t *Tracker) Throttled(group string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[group]; g != nil {
		return max(0, time.Until(g.throttledUntil))
	}
	return 0
}

// Share returns the remaining delay that the endpoint has requested for a group, once. The caller
// enforces it from then on, and the Tracker keeps only ProbeInterval of it, for rows that are already claimed.
func (t *Tracker) Share(group string) (wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[group]; g != nil && g.unshared {
		wait = max(0, time.Until(g.throttledUntil))
		g.throttledUntil, g.unshared = time.Now().Add(min(wait, ProbeInterval)), false
	}
	return wait
}
