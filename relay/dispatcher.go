package relay

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/sink"
)

const (
	// maxRecentCalls limits the open calls of a lease that are not slow yet. Retries that
	// run concurrently with slow messages create them.
	maxRecentCalls = 16
	// maxOpenCalls limits all open calls of a lease.
	maxOpenCalls = 512
	// initialKeyRun is the first value of dispatcher.keyRun. It is small, because a long run
	// delays other keys at a slow destination, and it doubles with each fast call.
	initialKeyRun = 4
	// isolationTime is how long the calls of a crash-recovery batch keep others from starting.
	// A message that crashes the process does so quickly.
	isolationTime = 5 * time.Second
)

// dispatcher owns the sink calls of one worker. It limits their concurrency, runs each in a
// goroutine, and detects when they have results, are slow or hang.
type dispatcher struct {
	relay    *Relay
	dest     *destination
	listener callListener

	open          []*call // in the order in which they began
	spare         []*call
	knownFailures int64 // listener.failures that the worker has collected
	keyRun        int   // messages of one key in a call; 0: no limit
	share         retryShare

	latency time.Duration // until the first delivery, in the latest call that had one
}

func newDispatcher(d *destination, w waker) *dispatcher {
	out := &dispatcher{relay: d.relay, dest: d, listener: callListener{waker: w, now: d.relay.now, fault: d.sinkFault}}
	out.share = newRetryShare(d)
	switch {
	case !d.ordered:
		out.keyRun = 1
	case !d.orderedInFlight:
		out.keyRun = initialKeyRun
	}
	return out
}

func (d *dispatcher) idle() bool { return len(d.open) == 0 }

// lastStartedAt returns when the latest call began.
func (d *dispatcher) lastStartedAt() time.Duration { return slices.Max(d.share.startedAt[:]) }

// uses reports whether an open call refers to a claim.
func (d *dispatcher) uses(cl *activeClaim) bool {
	return slices.ContainsFunc(d.open, func(c *call) bool { return c.claim == cl })
}

func (d *dispatcher) hasBackgroundCall() bool {
	return slices.ContainsFunc(d.open, func(c *call) bool { return c.background })
}

// awaitsRetry reports whether a slow call with events that probably fail has delivered none.
func (d *dispatcher) awaitsRetry() bool {
	return slices.ContainsFunc(d.open, func(c *call) bool {
		return c.kind != kindUntried && c.answeredAt.Load() == 0 && d.relay.now() >= d.slowAt(c)
	})
}

// room returns how many more messages of each kind may be sent; see retryShare.room.
func (d *dispatcher) room(window int, now time.Duration) [sendKinds]int {
	unanswered := slices.ContainsFunc(d.open, func(c *call) bool {
		progressAt := max(c.began, time.Duration(c.latestAt.Load()))
		return c.kind != kindUntried && c.unreported.Load() > 0 && now >= progressAt+d.dest.SlowAfter+2*d.latency
	})
	return d.share.room(d.open, window, unanswered)
}

// oldestCall returns a claim's oldest call with outstanding results, or nil.
func (d *dispatcher) oldestCall(cl *activeClaim) *call {
	for _, c := range d.open {
		if c.claim == cl && c.outstanding() > 0 {
			return c
		}
	}
	return nil
}

// flowing reports whether a call delivers steadily. Its outstanding messages are then not slow
// themselves, but queued in the sink. A long run of one key is excluded, because it delays other keys.
func (d *dispatcher) flowing(c *call, now time.Duration) bool {
	return !d.dest.orderedInFlight && d.latency < d.dest.SlowAfter && c.longestRun <= initialKeyRun &&
		c.answeredAt.Load() != 0 && now-time.Duration(c.latestAt.Load()) <= 2*d.latency
}

// unansweredFor returns how long the sink has had messages while nothing was delivered to the destination.
func (d *dispatcher) unansweredFor(now time.Duration) time.Duration {
	for _, c := range d.open {
		if c.unreported.Load() > 0 {
			return now - max(c.began, time.Duration(c.answeredAt.Load()), d.dest.availability.lastDeliveredAt())
		}
	}
	return 0
}

// silentSince returns the earliest time since which an unfinished call has delivered nothing, or now if there is none.
func (d *dispatcher) silentSince(now time.Duration) time.Duration {
	for _, c := range d.open {
		if c.unreported.Load() > 0 {
			now = min(now, max(c.began, time.Duration(c.latestAt.Load())))
		}
	}
	return now
}

// outstanding counts the messages whose results have not been collected.
func (d *dispatcher) outstanding() (n int) {
	for _, c := range d.open {
		n += c.outstanding()
	}
	return n
}

// untriedWithoutDelivery counts the outstanding first attempts that began after the last delivery.
func (d *dispatcher) untriedWithoutDelivery() (n int) {
	for _, c := range d.open {
		if c.kind == kindUntried && c.deliveredBefore == d.dest.availability.delivered() {
			n += c.outstanding()
		}
	}
	return n
}

// recall has the sink return the messages of a claim that it has not sent yet. Requests in flight finish.
func (d *dispatcher) recall(cl *activeClaim) {
	for _, c := range d.open {
		if c.claim == cl {
			c.recalled.Store(true)
		}
	}
}

// leaveGate releases the gate for the calls of a claim, which continue.
func (d *dispatcher) leaveGate(cl *activeClaim) {
	for _, c := range d.open {
		if c.claim == cl {
			d.relay.cfg.Gate.leave(&c.pass)
		}
	}
}

// keysInFlight yields the key of each outstanding message, including those of settled claims.
func (d *dispatcher) keysInFlight(yield func(string) bool) {
	for _, c := range d.open {
		for i := range c.outstandingRecords() {
			if !yield(c.claim.record(i).Key) {
				return
			}
		}
	}
}

// hasCapacity reports whether another call may begin.
func (d *dispatcher) hasCapacity(now time.Duration) (ok bool, retryAt time.Duration) {
	if len(d.open) >= maxOpenCalls {
		return false, 0
	}
	if ok, retryAt := d.dest.availability.acceptsCalls(now); !ok {
		return false, retryAt
	}
	recent := 0
	for _, c := range d.open {
		if now < d.slowAt(c) {
			recent++
		}
		if recent >= maxRecentCalls || d.mustWaitFor(c) {
			return false, 0
		}
	}
	return true, 0
}

func (d *dispatcher) mustWaitFor(c *call) bool {
	if d.dest.orderedInFlight {
		return !c.isAccepted() && c.running()
	}
	return c.blocksNext()
}

// newCall returns an empty call, which the caller must pass to start or recycle.
func (d *dispatcher) newCall(cl *activeClaim) *call {
	n := len(d.spare)
	if n == 0 {
		return &call{listener: &d.listener, claim: cl}
	}
	c := d.spare[n-1]
	d.spare, c.claim = d.spare[:n-1], cl
	return c
}

// recycle keeps a call for reuse. The sink must have returned from it and reported everything.
func (d *dispatcher) recycle(c *call) {
	d.relay.cfg.Gate.leave(&c.pass)
	if len(d.spare) < d.relay.cfg.InFlightClaims {
		c.reset()
		d.spare = append(d.spare, c)
	}
}

// start publishes a call in a new goroutine.
func (d *dispatcher) start(ctx context.Context, c *call, now time.Duration) {
	r, dest := d.relay, d.dest
	msgs, h := c.msgs, c.open(d.knownFailures)
	c.began, c.deliveredBefore = now, dest.availability.delivered()
	if cl := c.claim; !cl.sent {
		cl.sent, cl.firstSent, cl.progress = true, now, claimProgress{since: now}
	}
	c.overlaps = !dest.orderedInFlight && slices.ContainsFunc(d.open, func(o *call) bool { return !o.recalled.Load() })
	d.open = append(d.open, c)
	d.share.startedAt[c.kind] = now
	dest.publishing.Add(1)
	ctx, cancel := context.WithTimeout(ctx, dest.PublishTimeout)
	// Few calls last that long, so the goroutine that follows the renewals starts late.
	expiry := time.AfterFunc(r.renewer.untilExpiry(), func() { r.renewer.cancelAtExpiry(ctx, cancel) })
	maySend := func() bool { return !c.recalled.Load() && r.renewer.valid() }
	batch := sink.Batch{Messages: msgs, Report: h.report, Accepted: h.accept, Stale: h.isStale, LeaseValid: maySend, Probe: c.permit.isProbe()}
	go func() {
		dest.Sink.Publish(ctx, batch)
		expiry.Stop()
		cancel()
		// The status changes last, because Run can return as soon as the worker sees it.
		if hook := r.cfg.Hooks.Publish; hook != nil {
			hook(dest.Name, len(msgs), r.now()-now)
		}
		dest.publishing.Add(-1)
		if !c.status.CompareAndSwap(callRunning, callReturned) {
			dest.availability.hungCallReturned()
		}
		d.listener.waker.signal()
	}()
}

// slowAt is when the worker continues without a call. A suspect keeps its claim for the whole isolation,
// because only a crash with that claim open counts toward Config.MaxStarts in every store.
func (d *dispatcher) slowAt(c *call) time.Duration {
	if c.claim.claim.Alone {
		return c.began + isolationTime
	}
	return c.began + d.dest.SlowAfter
}

// hungAt is when the worker stops waiting for a call, well after its context has expired.
func (d *dispatcher) hungAt(c *call) time.Duration {
	return c.began + d.dest.PublishTimeout + d.relay.cfg.SettleTimeout
}

// callProgress is what a call has to collect.
type callProgress uint8

const (
	progressNone         callProgress = iota
	progressAllDelivered              // every message was delivered, and none was collected before
	progressResults                   // some results
	progressMissing                   // the call has ended without reporting every message
)

// collect passes each call with new results to handle, and then removes the finished calls.
// It returns when the next open call would count as hung.
func (d *dispatcher) collect(now time.Duration, handle func(*call, callProgress)) (recheckAt time.Duration) {
	failures := d.listener.failures.Load() // first: every failure counted here has its slot set
	for i, c := range d.open {
		d.measureLatency(c)
		if p := d.progress(c, now); p != progressNone {
			handle(c, p)
			d.share.observe(c, d.open[:i], now)
		}
	}
	d.knownFailures = failures
	var recheck alarm
	d.open = slices.DeleteFunc(d.open, func(c *call) bool {
		if c.outstanding() > 0 || c.running() {
			recheck.set(d.hungAt(c))
			return false
		}
		d.finish(c, now)
		d.adaptKeyRun(c, now)
		if c.unreported.Load() == 0 && c.status.Load() == callReturned {
			d.recycle(c)
		}
		return true
	})
	return recheck.at
}

// measureLatency lets an overlapping call only lower the latency, because it can have queued behind the others.
func (d *dispatcher) measureLatency(c *call) {
	at := c.answeredAt.Load()
	if took := time.Duration(at-1) - c.began; at != 0 && !c.recalled.Load() && (!c.overlaps || d.latency == 0 || took < d.latency) {
		d.latency = took
	}
}

// progress checks a call. To keep the common case cheap, deliveries are collected only when
// the call is complete, has a new failure or is slow.
func (d *dispatcher) progress(c *call, now time.Duration) callProgress {
	ended, unreported, failed := !c.running(), c.unreported.Load(), c.failed.Load()
	if !ended && now >= d.hungAt(c) {
		d.markHung(c, now)
		ended = true
	}
	slow := now >= min(d.slowAt(c), c.began+paceInterval) && int(unreported) < c.outstanding()
	if c.outstanding() == 0 || !ended && unreported > 0 && failed == c.collectedFailed && !slow {
		return progressNone
	}
	c.collectedFailed = failed
	switch {
	case unreported == 0 && failed == 0 && c.collected == 0:
		return progressAllDelivered
	case ended && unreported > 0:
		return progressMissing
	}
	return progressResults
}

func (d *dispatcher) markHung(c *call, now time.Duration) {
	d.dest.availability.callHung(c, now) // first: the call can return right after the swap
	if !c.status.CompareAndSwap(callRunning, callHung) {
		d.dest.availability.hungCallReturned()
		return
	}
	c.abandoned.Store(true)
	d.dest.sinkFault("Publish did not return after its context was canceled")
}

// finish releases a call's permit and gate pass.
func (d *dispatcher) finish(c *call, now time.Duration) {
	d.dest.availability.callFinished(d.listener.waker, c, now)
	d.relay.cfg.Gate.leave(&c.pass)
}

// adaptKeyRun adjusts keyRun to the duration of a call. Long runs are efficient at a fast
// destination, but delay other keys at a slow one.
func (d *dispatcher) adaptKeyRun(c *call, now time.Duration) {
	if d.dest.orderedInFlight || !d.dest.ordered || c.total.delivered == 0 {
		return
	}
	switch took := now - c.began; {
	case took > d.dest.SlowAfter/2:
		d.keyRun = max(1, d.keyRun/2)
	case took < d.dest.SlowAfter/8 && c.longestRun >= d.keyRun && d.keyRun < d.relay.cfg.MaxRecords:
		d.keyRun *= 2
	}
}

// reportSlow tells availability which calls are slow, and returns when the next one will be.
func (d *dispatcher) reportSlow(now time.Duration) (recheckAt time.Duration) {
	var recheck alarm
	for _, c := range d.open {
		if now < d.slowAt(c) {
			recheck.set(d.slowAt(c))
		} else {
			d.dest.availability.callSlow(c)
		}
	}
	return recheck.at
}

// abandon stops waiting for all calls. It passes each to handle, for the results so far.
func (d *dispatcher) abandon(now time.Duration, handle func(*call, callProgress)) {
	for _, c := range d.open {
		c.abandoned.Store(true)
		handle(c, progressResults)
		d.finish(c, now)
	}
	d.open = nil
}

// close ignores all further results, waits up to timeout for the calls to return, and releases them.
func (d *dispatcher) close(timeout time.Duration) {
	for _, c := range d.open {
		c.abandoned.Store(true)
	}
	limit := time.NewTimer(timeout)
	defer limit.Stop()
	for waiting := timeout > 0; waiting && slices.ContainsFunc(d.open, (*call).running); {
		select {
		case <-d.listener.waker:
		case <-limit.C:
			waiting = false
		}
	}
	for _, c := range d.open {
		d.finish(c, d.relay.now())
	}
}
