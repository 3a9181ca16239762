package relay

import (
	"cmp"
	"math"
	"time"
)

// sendKind is what has happened to a message before. A sink call has messages of one kind.
type sendKind uint8

const (
	kindUntried  sendKind = iota
	kindDoubtful          // not sent yet, but the sink has returned it, or there are doubts about it
	kindRetry             // it was sent, and failed
	sendKinds
)

// assumedConcurrency applies if Limits.Concurrency is unknown.
const assumedConcurrency = 64

// retryShare limits the messages in flight that are likely to fail, so that the sink has room for
// untried ones. Retries get half of its concurrency, and doubtful messages a quarter. A share
// doubles while nearly all its messages are delivered, as after an outage.
type retryShare struct {
	concurrency int
	recovered   [sendKinds]int           // deliveries since the last call that failed
	deliveredAt [sendKinds]time.Duration // the latest delivery
	startedAt   [sendKinds]time.Duration // the latest call
}

func newRetryShare(d *destination) retryShare {
	if d.orderedInFlight { // it sends batches, so only the relay's own limit applies
		return retryShare{concurrency: maxDetached}
	}
	return retryShare{concurrency: min(cmp.Or(d.Limits.Concurrency, assumedConcurrency), maxDetached)}
}

// room returns how many more messages of each kind may be sent. window is the breaker's, or 0.
// While a retry or doubtful message is unanswered, the shares keep their initial size, so that such
// messages cannot occupy the whole sink.
func (s *retryShare) room(open []*call, window int, unanswered bool) [sendKinds]int {
	total := lowerLimit(s.concurrency, window)
	room := [sendKinds]int{kindUntried: math.MaxInt, kindDoubtful: max(1, total/4), kindRetry: max(1, total/2)}
	if !unanswered {
		room[kindDoubtful] += s.recovered[kindDoubtful]
		room[kindRetry] += s.recovered[kindRetry]
	}
	for _, c := range open {
		room[c.kind] -= c.outstanding()
	}
	return room
}

// observe takes a call of which results were collected. older are the open calls that began before it.
func (s *retryShare) observe(c *call, older []*call, now time.Duration) {
	if c.total.delivered > 0 {
		s.deliveredAt[c.kind] = now
	}
	switch {
	case c.outstanding() > 0:
	case 8*(c.total.failures()+c.total.refused) <= c.total.delivered:
		for _, other := range older {
			if other.kind == c.kind && other.outstanding() > 0 { // it may be about to time out
				return
			}
		}
		s.recovered[c.kind] += c.total.delivered
	case c.kind == kindUntried:
		clear(s.recovered[:])
	default:
		s.recovered[c.kind] = 0
	}
}

// stuckSince returns since when the messages of a kind have made no progress, if some have waited for room since then.
func (s *retryShare) stuckSince(kind sendKind, waitingSince time.Duration) time.Duration {
	return max(min(waitingSince, s.startedAt[kind]), s.deliveredAt[kind])
}
