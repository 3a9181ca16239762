package relay

import "time"

// partialOutage infers whether failures affect the whole destination or only a part, such
// as a partition without a leader or a full stream. The relay does not know which messages
// go to that part. But they fail repeatedly while others are delivered, whereas in a
// complete outage every message has the same chance.
type partialOutage struct {
	lastFailure time.Duration
	first       successRate   // of first attempts
	retries     successRate   // of retries; a failure counts only if others were delivered in between
	streak      int           // failures since the last delivery
	firstAged   time.Duration // see ageFirstAttempts
}

const (
	// partialOutageEvidence is the number of bypassed retries that indicates a partial outage.
	partialOutageEvidence = 3
	// completeOutageStreak is the number of consecutive failures after which the outage
	// counts as complete. Each has a delivery state row by then.
	completeOutageStreak = 100
	// minFirstAttempts is the number of first attempts that are kept regardless of their age.
	minFirstAttempts = 8
)

// successRate counts recent results. Older ones decay.
type successRate struct{ delivered, failed int }

func (r *successRate) add(delivered, failed int) {
	r.delivered, r.failed = r.delivered+delivered, r.failed+failed
	for r.total() > 256 {
		r.halve()
	}
}

func (r *successRate) halve() { r.delivered, r.failed = r.delivered/2, r.failed/2 }

func (r *successRate) total() int { return r.delivered + r.failed }

// observe adds results. It first discards the evidence if nothing has failed for expiry.
func (p *partialOutage) observe(t *tally, now, expiry time.Duration) {
	failed := t.failures()
	if failed+t.held == 0 && !p.tracking() {
		return
	}
	if now-p.lastFailure > expiry {
		*p = partialOutage{}
	}
	if failed+t.held > 0 {
		p.lastFailure = now
	}
	if t.recovered > 0 {
		p.ageFirstAttempts(now, expiry/2)
	}
	p.first.add(t.delivered-t.recovered, failed-t.repeated)
	p.retries.add(t.recovered, t.bypassed)
	p.streak += failed - t.bypassed
	if t.delivered > 0 {
		p.streak = 0
	}
}

// ageFirstAttempts halves their weight once per interval. A backlog replaces the results of retries
// within seconds. Compared with first attempts that are minutes old, they would keep indicating a
// partial outage at a limit that all events share.
func (p *partialOutage) ageFirstAttempts(now, interval time.Duration) {
	if now-p.firstAged >= interval && p.first.total() > minFirstAttempts {
		p.first.halve()
		p.firstAged = now
	}
}

// tracking reports whether there are recent failures, which makes deliveries evidence too.
func (p *partialOutage) tracking() bool { return p.lastFailure != 0 }

// detected reports whether only a part of the destination is down.
func (p *partialOutage) detected() bool {
	return p.retries.failed >= partialOutageEvidence && p.streak < completeOutageStreak
}

// throttled reports whether only a part is throttled.
func (p *partialOutage) throttled() bool { return p.detected() && p.retriesFailMore() }

// retriesFailMore reports whether first attempts succeed more than four times as often as retries.
func (p *partialOutage) retriesFailMore() bool {
	return 4*p.retries.delivered*p.first.total() < p.first.delivered*p.retries.total()
}

// retriesRecover reports whether events that have failed are accepted about as often as others.
func (p *partialOutage) retriesRecover() bool { return p.retries.delivered > 0 && !p.retriesFailMore() }
