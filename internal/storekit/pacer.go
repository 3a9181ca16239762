package storekit

import (
	"math"
	"time"
)

// maxGapFactor limits the estimated time between events, as a multiple of the busy interval.
// Events often cause further events, so polling is frequent after each one.
const maxGapFactor = 25

// steadyFactor is the longest time between steadily arriving events, and between their claims, as a
// multiple of the busy interval.
const steadyFactor = 10

// PollPacer adapts the interval at which a store polls for commits to the arrival rate.
//
// The cost of polling is proportional to its frequency, and the total delay of events to
// the interval times their rate. The sum of both is lowest when the interval grows with the
// square root of the time between events.
type PollPacer struct {
	busy, idle time.Duration
	gap        time.Duration // moving average of the time between events
	silence    time.Duration // time from the last event to the last observation
	observed   time.Time
}

// NewPollPacer returns a pacer whose interval is between busy and idle.
func NewPollPacer(busy, idle time.Duration) PollPacer {
	return PollPacer{busy: busy, idle: idle}
}

// Observe records that a number of events, possibly zero, arrived since the last call.
func (p *PollPacer) Observe(now time.Time, arrivals int64) {
	if !p.observed.IsZero() {
		p.silence += now.Sub(p.observed)
	}
	p.observed = now
	if arrivals > 0 {
		gap := min(p.silence/time.Duration(arrivals), maxGapFactor*p.busy)
		p.gap, p.silence = (3*p.gap+gap)/4, 0
	}
}

// Interval returns the delay before the next poll.
func (p *PollPacer) Interval() time.Duration {
	mean := time.Duration(math.Sqrt(float64(p.busy) * float64(max(p.gap, p.silence))))
	return max(p.busy, min(mean, p.idle))
}

// SteadyInterval reports whether events arrive steadily. If so, it returns a delay that spans about
// two events, for a store in which a claim costs much more than a poll.
func (p *PollPacer) SteadyInterval() (delay time.Duration, steady bool) {
	limit := min(steadyFactor*p.busy, p.idle)
	if p.gap == 0 || max(p.gap, p.silence) >= limit {
		return 0, false
	}
	return max(p.Interval(), min(2*p.gap, limit)), true
}

// Active reports whether an event has arrived within the last second. It is then worthwhile
// for a poll to read the events that it finds.
func (p *PollPacer) Active() bool { return p.gap > 0 && p.silence < time.Second }

// Silence returns the time since an event arrived.
func (p *PollPacer) Silence() time.Duration { return p.silence }
