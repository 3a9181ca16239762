package relay

import (
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/sink"
)

// availability decides how much may be sent to a destination. It is the only access to the
// destination's breaker, rule breakers, partial outage detection and hung calls. The
// destination's workers share it, and it is safe for concurrent use.
type availability struct {
	breaker *breaker
	rules   []*ruleBreaker
	hung    hungCalls
	random  *backoff.Source

	hungPause   time.Duration // see hungCalls.overLimit
	hungRecheck time.Duration // how often a worker checks whether hung calls have returned

	deliveries   atomic.Uint64
	lastDelivery atomic.Int64 // 0: never
}

func newAvailability(d *Destination, cfg *Config, log *logger) *availability {
	a := &availability{breaker: newBreaker(d, cfg, log), random: cfg.random, hungPause: 10 * d.PublishTimeout, hungRecheck: d.SlowAfter}
	for _, rule := range d.Breakers {
		a.rules = append(a.rules, &ruleBreaker{BreakerRule: rule, destination: d.Name, log: log, random: cfg.random})
	}
	return a
}

// delivered counts the delivered messages. Components compare two readings to learn whether
// anything was delivered in between.
func (a *availability) delivered() uint64 { return a.deliveries.Load() }

// lastDeliveredAt returns when a worker last collected a delivery, or 0.
func (a *availability) lastDeliveredAt() time.Duration { return time.Duration(a.lastDelivery.Load()) }

// acceptsCalls reports whether the number of hung calls allows another call.
func (a *availability) acceptsCalls(now time.Duration) (ok bool, retryAt time.Duration) {
	if a.hung.overLimit(a.delivered(), now, a.hungPause) {
		return false, now + a.hungRecheck
	}
	return true, 0
}

// couldSend reports whether a worker could send at least a probe. It acquires nothing.
func (a *availability) couldSend(w waker, now time.Duration) (ok bool, retryAt time.Duration) {
	if ok, retryAt := a.acceptsCalls(now); !ok {
		return false, retryAt
	}
	return a.breaker.allows(w, now)
}

// acquire requests a permit for up to want messages. See breaker.acquire.
func (a *availability) acquire(w waker, want int, now time.Duration) (p permit, retryAt time.Duration) {
	return a.breaker.acquire(w, want, now)
}

// assign gives a call the part of a permit that it needs, and returns the rest to the breaker.
func (a *availability) assign(w waker, p permit, c *call, now time.Duration) {
	c.permit = a.breaker.shrink(w, p, len(c.msgs))
	c.permit.shared = c.kind != kindUntried
	if p.isProbe() && len(c.msgs) > 0 && c.kind == kindUntried {
		a.breaker.probedUntried(now)
	}
}

// admitRecord applies a record's rule breaker. If delay is not 0, the record must wait for
// that long, and cause is the reason.
func (a *availability) admitRecord(rec *outrider.Record, now time.Duration) (delay time.Duration, probe bool, cause error) {
	rule := a.ruleFor(rec)
	if rule == nil {
		return 0, false, nil
	}
	if delay, probe = rule.admit(now); delay != 0 {
		cause = rule.cause()
	}
	return delay, probe, cause
}

func (a *availability) hasRules() bool { return len(a.rules) > 0 }

// hasRule reports whether a rule breaker tracks a record's failures.
func (a *availability) hasRule(rec *outrider.Record) bool { return a.ruleFor(rec) != nil }

func (a *availability) ruleFor(rec *outrider.Record) *ruleBreaker {
	for _, rule := range a.rules {
		if rule.Match(rec) {
			return rule
		}
	}
	return nil
}

// tallyResults passes new results of a call to the rule breakers, and returns what remains
// for observe. It ignores failures if the relay has canceled the call.
func (a *availability) tallyResults(c *call, indexes []int, canceled bool, now time.Duration) tally {
	var t tally
	byRule := map[*ruleBreaker]*tally{}
	for _, j := range indexes {
		r, rec := &c.results[j], c.record(j)
		if canceled && r.Status != sink.Delivered {
			continue
		}
		rule := a.ruleFor(rec)
		if rule == nil {
			t.count(r)
			continue
		}
		if byRule[rule] == nil {
			byRule[rule] = &tally{}
		}
		if !rule.record(rec.Row, r, c.began, now) {
			whole := *r
			whole.Part = false // the rule stands for that part
			byRule[rule].count(&whole)
		}
	}
	for rule, matched := range byRule {
		rule.observe(matched, c.began, now)
		// Only the evidence that the destination responds is passed on.
		t.add(tally{delivered: matched.delivered, refused: matched.refused + matched.throttled,
			rejected: matched.rejected, held: matched.held})
	}
	return t
}

// observe passes the tally of a call's new results to the destination's breaker.
func (a *availability) observe(c *call, t tally, now time.Duration) assessment {
	c.total.add(t)
	delivered := a.deliveries.Add(uint64(t.delivered))
	if t.delivered > 0 {
		a.lastDelivery.Store(int64(now))
	}
	return a.breaker.observe(c.permit, t, c.total, delivered > c.deliveredBefore, now)
}

// assessRecord refines an assessment for one failed record, and returns the record's
// consecutive failures. A record with a rule breaker is compared only with the other events
// of that rule; for any other record, history applies.
func (a *availability) assessRecord(s assessment, rec *outrider.Record, r *sink.Result, history failureStreak, now time.Duration) (_ assessment, failures int) {
	if r.Part && unavailable(r) { // the sink reports a partial outage
		s = assessment{down: s.down, partial: true}
	}
	rule := a.ruleFor(rec)
	if rule == nil {
		s.othersDelivered = s.othersDelivered || history.bypassed
		return s, history.count
	}
	f := rule.failureOf(rec.Row)
	s.othersDelivered = f.bypassed
	if rule.delay(now) > 0 {
		s.partial, s.keepClaimed = true, false
	}
	return s, f.count
}

// backoff returns the delay of a record after a failure that counts no attempt. base is
// Retry.Base, and failures applies if the record has no rule breaker.
func (a *availability) backoff(rec *outrider.Record, base, retryAfter time.Duration, failures int, now time.Duration) time.Duration {
	rule := a.ruleFor(rec)
	if rule == nil {
		return a.random.Jitter(max(retryAfter, doubled(base, max(base, a.breaker.cfg.Cap), failures-1)))
	}
	f, delay := rule.failureOf(rec.Row), rule.delay(now)
	if f.bypassed || delay == 0 {
		delay = max(delay, a.random.Jitter(doubled(base, max(base, rule.Breaker.Cap), f.count-1)))
	}
	return max(retryAfter, delay)
}

// callSlow records that a call has exceeded Destination.SlowAfter.
func (a *availability) callSlow(c *call) { c.permit = a.breaker.releaseSlow(c.permit, &c.total) }

// callFinished returns a call's permit.
func (a *availability) callFinished(w waker, c *call, now time.Duration) {
	a.breaker.release(w, c.permit, &c.total, now)
}

// callHung records that a call has ignored its cancellation.
func (a *availability) callHung(c *call, now time.Duration) {
	a.hung.add(c.deliveredBefore, a.delivered(), now)
}

// hungCallReturned reverses callHung.
func (a *availability) hungCallReturned() { a.hung.returned() }

// blameHangs reports whether a message that has hung this often should be marked as failed.
func (a *availability) blameHangs(hangs int) bool { return a.hung.blame(hangs) }

// nearHungLimit reports whether consecutive hung calls have used half of their limit.
func (a *availability) nearHungLimit() bool { return a.hung.streak(a.delivered()) >= maxHungStreak/2 }

// recentFailures reports whether failure histories can still indicate a partial outage.
func (a *availability) recentFailures() bool { return a.breaker.recentFailures.Load() }

// down reports whether a stopping relay should not wait for the destination.
func (a *availability) down(now time.Duration) bool { return a.breaker.down(now) }

// outage returns the current state of the breaker.
func (a *availability) outage() outage { return a.breaker.outage() }

// forget removes a worker that has exited.
func (a *availability) forget(w waker) { a.breaker.forget(w) }

func (a *availability) report(h *DestinationHealth, now time.Duration) {
	h.Delivered, h.LastSuccess = a.delivered(), -1
	if at := a.lastDelivery.Load(); at != 0 {
		h.LastSuccess = max(0, now-time.Duration(at))
	}
	a.breaker.report(h, now)
	for _, rule := range a.rules {
		rule.report(h, now)
	}
}
