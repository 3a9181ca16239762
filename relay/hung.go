package relay

import (
	"sync"
	"sync/atomic"
	"time"
)

// maxHung is how many calls that do not return are borne before a destination
// is left alone, with nothing delivered in between; hungMost the same beside others
// that get through, for each stays in memory.
const (
	maxHungStreak = 8
	hungMost      = 1000
)

// hungCalls are the calls of a destination that have not returned although their time
// was over.
type hungCalls struct {
	some atomic.Bool

	mu      sync.Mutex
	n       int
	excused int           // of these, the ones before something was delivered
	blamed  int           // and the ones of messages that were given up for it
	through uint64        // what was delivered when the last one was given up
	last    time.Duration // when that was
}

// add notes that a call does not return, in which so much was delivered when it began. It
// speaks of its messages where others have got through since then, and so do those before
// it where some have since.
func (h *hungCalls) add(began, through uint64, now time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.n++
	switch {
	case through > began:
		h.excused = h.n
	case through != h.through:
		h.excused = h.n - 1
	}
	h.through, h.last = through, now
	h.some.Store(true)
}

// returned notes that one of them has come back after all.
func (h *hungCalls) returned() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.n--
	h.blamed, h.excused = min(h.blamed, h.n), min(h.excused, h.n)
	h.some.Store(h.n > 0)
}

// blame notes that so many are of a message that is given up for it.
func (h *hungCalls) blame(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.blamed += n
}

// left is how many of them speak of the destination.
func (h *hungCalls) left() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(0, h.n-h.blamed)
}

// inVain is how many calls in a row do not return, with nothing delivered since.
func (h *hungCalls) inVain(through uint64) int {
	if !h.some.Load() {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if through != h.through {
		return 0
	}
	return max(0, h.n-max(h.excused, h.blamed))
}

// leftAlone reports whether so many calls do not return that no other may begin, but for
// one now and then: they may all have been of messages that hang.
func (d *destination) leftAlone() bool {
	h := &d.hung
	if !h.some.Load() {
		return false
	}
	vain := h.left() >= hungMost || h.inVain(d.brk.delivered.Load()) >= maxHungStreak
	h.mu.Lock()
	defer h.mu.Unlock()
	return vain && d.relay.now() < h.last+10*d.PublishTimeout
}
