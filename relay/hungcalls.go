package relay

import (
	"sync"
	"sync/atomic"
	"time"
)

// A hung call holds its goroutine and its messages forever, so their number is limited.
const (
	maxHungStreak   = 8    // with no delivery in between
	maxHungCalls    = 1000 // in total
	maxMessageHangs = 3    // of one message in isolation, while others are delivered
)

// hungCalls counts the sink calls of a destination that ignored their cancellation.
// It is safe for concurrent use.
type hungCalls struct {
	present atomic.Bool // count > 0, readable without mu

	mu        sync.Mutex
	count     int
	excused   int           // those that were followed by a delivery
	blamed    int           // those whose message was marked as failed for hanging
	delivered uint64        // the destination's deliveries when the last call was added
	lastAt    time.Duration // when that was
}

// add counts a hung call. deliveredBefore and delivered are the destination's deliveries
// when the call began and now.
func (h *hungCalls) add(deliveredBefore, delivered uint64, now time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count++
	switch {
	case delivered > deliveredBefore:
		h.excused = h.count
	case delivered != h.delivered:
		h.excused = h.count - 1
	}
	h.delivered, h.lastAt = delivered, now
	h.present.Store(true)
}

// returned removes a hung call that has returned after all.
func (h *hungCalls) returned() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count--
	h.blamed, h.excused = min(h.blamed, h.count), min(h.excused, h.count)
	h.present.Store(h.count > 0)
}

// blame reports whether a message that has hung this often is the cause, and if so
// attributes the calls to it. It is not the cause if those calls returned late.
func (h *hungCalls) blame(hangs int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if hangs <= maxMessageHangs || h.count-h.blamed <= maxMessageHangs {
		return false
	}
	h.blamed += hangs
	return true
}

// streak returns the number of consecutive hung calls since the last delivery.
func (h *hungCalls) streak(delivered uint64) int {
	if !h.present.Load() {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if delivered != h.delivered {
		return 0
	}
	return max(0, h.count-max(h.excused, h.blamed))
}

// overLimit reports whether no call may begin. One is allowed again after pause, because
// the messages may have caused all of the hangs.
func (h *hungCalls) overLimit(delivered uint64, now, pause time.Duration) bool {
	if !h.present.Load() {
		return false
	}
	streak := h.streak(delivered)
	h.mu.Lock()
	defer h.mu.Unlock()
	return (h.count-h.blamed >= maxHungCalls || streak >= maxHungStreak) && now < h.lastAt+pause
}
