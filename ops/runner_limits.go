package ops

import "time"

// rateBucket is a token bucket. It holds about one second of tokens, so that a slow
// step does not lower the average rate.
type rateBucket struct {
	rate, tokens float64
	filledAt     time.Time
}

func (b *rateBucket) available(now time.Time) int {
	b.tokens, b.filledAt = min(b.tokens+now.Sub(b.filledAt).Seconds()*b.rate, b.rate+1), now
	return int(b.tokens)
}

// canaryResult counts the events that were released since a start or resumption.
type canaryResult struct {
	size                       int
	maxShare                   float64
	pending, succeeded, failed int
}

func (c canaryResult) total() int      { return c.pending + c.succeeded + c.failed }
func (c canaryResult) unreleased() int { return max(0, c.size-c.total()) }

// passed reports whether the result is acceptable even if all pending events fail.
// One event with a long retry delay therefore does not hold up the operation.
func (c canaryResult) passed() bool {
	return c.unreleased() == 0 && c.pending < c.total() && !exceedsShare(c.failed+c.pending, c.total(), c.maxShare)
}

// rejected reports whether the result is unacceptable even if all other events succeed.
func (c canaryResult) rejected() bool {
	return exceedsShare(c.failed, max(c.size, c.total()), c.maxShare)
}

func exceedsShare(n, of int, share float64) bool { return float64(n)/float64(of) > share }

const outcomeWindowSize = 100

// outcomeWindow counts the failures among the most recent outcomes.
type outcomeWindow struct {
	failed         [outcomeWindowSize]bool
	seen, failures int
	peak           int    // the largest value of failures
	lastError      string // a suffix for the reason of a pause
}

func (w *outcomeWindow) add(failed bool, message string) {
	slot := &w.failed[w.seen%outcomeWindowSize]
	if *slot {
		w.failures--
	}
	if *slot = failed; failed {
		w.failures++
		w.lastError = "; last error: " + message
	}
	w.seen++
	w.peak = max(w.peak, w.failures)
}
