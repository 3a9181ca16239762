package relay

import (
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

// call is one call of Sink.Publish. The sink reports from any goroutine: it writes a result
// and then sets that result's slot, which the worker polls.
//
// Calls are reused, and a faulty sink may still report to an earlier use. Each slot therefore
// includes the generation, so that one compare-and-swap checks both.
type call struct {
	listener *callListener
	claim    *activeClaim
	msgs     []sink.Message
	indexes  []int32 // each message's record in claim

	// Shared with the sink's goroutines.
	results    []sink.Result
	slots      []atomic.Uint32
	generation atomic.Uint32
	unreported atomic.Int64
	failed     atomic.Int64  // results other than Delivered
	answeredAt atomic.Int64  // one more than the time of the first delivery, or 0
	latestAt   atomic.Int64  // the time of the latest one, unless the first was fast
	accepted   atomic.Uint32 // twice the generation, plus one after Batch.Accepted
	status     atomic.Int32
	stale      atomic.Bool // Batch.Stale returned true
	recalled   atomic.Bool // Batch.MaySend returns false
	abandoned  atomic.Bool // further reports are ignored

	// Owned by the worker.
	permit          permit
	pass            gatePass
	began           time.Duration
	deliveredBefore uint64 // the destination's deliveries when it began
	collected       int    // results
	collectedFailed int64  // failed at the last collection
	total           tally  // of the collected results
	kind            sendKind
	overlaps        bool // the sink had to finish other calls when it began
	longestRun      int  // its most messages of one key, unless the sink has OrderInFlight
	background      bool // the next call does not wait for it
}

// callListener is what the calls of one worker report to. It is safe for concurrent use.
type callListener struct {
	waker    waker
	failures atomic.Int64 // results other than Delivered in all calls, except for recalled messages
	now      func() time.Duration
	fault    func(what string) // reports a violation of the Sink contract
}

// Values of call.status.
const (
	callRunning int32 = iota
	callReturned
	callHung // it ignored its cancellation
)

// fastResponse is the response time up to which a call reads the clock only for its first delivery.
const fastResponse = 10 * time.Millisecond

// States of a slot. The higher bits hold the generation.
const (
	slotEmpty uint32 = iota
	slotWriting
	slotReported
	slotCollected
	slotStates
)

// slot returns the value of a slot in the current generation.
func (c *call) slot(state uint32) uint32 { return c.generation.Load()*slotStates | state }

// record returns the claimed record of message j.
func (c *call) record(j int) *outrider.Record { return c.claim.record(int(c.indexes[j])) }

// add appends the message for record i of the claim.
func (c *call) add(i int, m sink.Message) {
	c.claim.setState(i, recInFlight)
	c.msgs = append(c.msgs, m)
	c.indexes = append(c.indexes, int32(i))
}

// outstanding counts the messages whose results have not been collected.
func (c *call) outstanding() int { return len(c.msgs) - c.collected }

// outstandingRecords yields their indexes in the claim.
func (c *call) outstandingRecords() iter.Seq[int] {
	return func(yield func(int) bool) {
		if c.outstanding() == 0 { // collectAll does not update the slots
			return
		}
		for j, i := range c.indexes {
			if c.slots[j].Load() != c.slot(slotCollected) && !yield(int(i)) {
				return
			}
		}
	}
}

func (c *call) running() bool { return c.status.Load() == callRunning }

// withdrew reports whether a message was not sent because the call was recalled.
func (c *call) withdrew(r *sink.Result) bool {
	return r.Status == sink.NotSent && r.Class == sink.ClassHeld && c.recalled.Load()
}

// isAccepted reports whether the sink allows the next call to begin.
func (c *call) isAccepted() bool { return c.accepted.Load() == c.generation.Load()*2+1 }

// blocksNext reports whether the next call must wait, if the sink does not keep order across calls.
func (c *call) blocksNext() bool {
	if c.background {
		return false
	}
	for i := range c.outstandingRecords() {
		if c.claim.state[i] == recInFlight {
			return true
		}
	}
	return false
}

// collectAll marks all results as collected. All must have been reported.
func (c *call) collectAll() { c.collected = len(c.msgs) }

// collectReported returns the indexes of the newly reported results.
func (c *call) collectReported() []int { return c.collect(slotReported) }

// collectMissing returns the indexes of the messages without a report, and refuses later reports.
func (c *call) collectMissing() []int { return c.collect(slotEmpty) }

func (c *call) collect(state uint32) (indexes []int) {
	if c.outstanding() == 0 { // collectAll does not update the slots
		return nil
	}
	from, to := c.slot(state), c.slot(slotCollected)
	for j := range c.slots {
		if c.slots[j].Load() == from && c.slots[j].CompareAndSwap(from, to) {
			indexes = append(indexes, j)
		}
	}
	c.collected += len(indexes)
	return indexes
}

// open prepares the call for results. knownFailures is the value of callListener.failures
// that the selection of its messages took into account.
func (c *call) open(knownFailures int64) *callHandle {
	n := len(c.msgs)
	c.results = slices.Grow(c.results[:0], n)[:n]
	clear(c.results)
	if cap(c.slots) < n {
		c.slots = make([]atomic.Uint32, max(n, 2*cap(c.slots)))
	}
	c.slots = c.slots[:n]
	for j := range c.slots {
		c.slots[j].Store(c.slot(slotEmpty))
	}
	c.unreported.Store(int64(n))
	return &callHandle{c, c.generation.Load(), c.slots, c.results, knownFailures}
}

// reset starts the next generation and keeps the buffers.
func (c *call) reset() {
	c.accepted.Store(c.generation.Add(1) * 2)
	clear(c.msgs)
	clear(c.results)
	c.msgs, c.indexes, c.claim = c.msgs[:0], c.indexes[:0], nil
	c.status.Store(callRunning)
	c.stale.Store(false)
	c.recalled.Store(false)
	c.failed.Store(0)
	c.answeredAt.Store(0)
	c.longestRun = 0
	c.collected, c.collectedFailed, c.total, c.permit, c.background, c.kind = 0, 0, tally{}, permit{}, false, kindUntried
}

// callHandle implements the callbacks of sink.Batch for one generation of a call.
type callHandle struct {
	call          *call
	generation    uint32
	slots         []atomic.Uint32
	results       []sink.Result
	knownFailures int64
}

func (h *callHandle) slot(state uint32) uint32 { return h.generation*slotStates | state }

// report implements sink.Batch.Report.
func (h *callHandle) report(j int, r sink.Result) {
	c, l := h.call, h.call.listener
	if c.abandoned.Load() {
		return
	}
	if !h.slots[j].CompareAndSwap(h.slot(slotEmpty), h.slot(slotWriting)) {
		l.fault("reported a message twice")
		return
	}
	if r.Status != sink.Delivered {
		var ok bool
		if r, ok = withKnownClass(r); !ok {
			l.fault("reported an unknown error class")
		}
	} else if first := time.Duration(c.answeredAt.Load()); first == 0 || first > c.began+fastResponse {
		now := int64(l.now())
		c.answeredAt.CompareAndSwap(0, now+1)
		c.latestAt.Store(now)
	}
	h.results[j] = r
	h.slots[j].Store(h.slot(slotReported))
	if r.Status != sink.Delivered {
		c.failed.Add(1)
		if !c.withdrew(&r) {
			l.failures.Add(1)
		}
		l.waker.signal()
	}
	if c.unreported.Add(-1) == 0 {
		l.waker.signal()
	}
}

// accept implements sink.Batch.Accepted.
func (h *callHandle) accept() {
	if h.call.accepted.CompareAndSwap(h.generation*2, h.generation*2+1) {
		h.call.listener.waker.signal()
	}
}

// isStale implements sink.Batch.Stale.
func (h *callHandle) isStale() bool {
	c := h.call
	if c.listener.failures.Load() == h.knownFailures && !c.abandoned.Load() {
		return false
	}
	if c.generation.Load() == h.generation { // losing this race only resends a message that could have waited
		c.stale.Store(true)
	}
	return true
}
