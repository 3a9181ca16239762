package relay

import (
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// resolver gives claimed records their outcomes. It keeps the key order, the late
// acknowledgments and the failure history consistent with them.
type resolver struct {
	dest    *destination
	keys    *keyOrder
	late    *lateAcks
	history *failureHistory
}

// resultContext is the worker's state when it collects results.
type resultContext struct {
	now          time.Duration
	canceled     bool // see drainState
	leaseExpired bool
}

// needsEachResult reports whether even deliveries must go through applyResults.
func (r *resolver) needsEachResult() bool {
	return !r.keys.idle() || !r.history.empty() || r.dest.availability.hasRules()
}

// applyAllDelivered is the fast path of applyResults, which almost all messages take.
func (r *resolver) applyAllDelivered(c *call, now time.Duration) {
	c.collectAll()
	for j, i := range c.indexes {
		c.claim.markPublished(int(i), c.results[j].Receipt)
	}
	if r.dest.causes.Active() {
		for j := range c.msgs {
			r.dest.causes.Finish(c.record(j).Row)
			r.history.finish(c.record(j).Row)
		}
	}
	r.dest.availability.observe(c, tally{delivered: len(c.msgs)}, now)
	r.dest.reportDelivered(c, nil)
}

// applyResults collects and applies the new results of a call, and reports whether there were
// any. If the call has ended, messages without a result count as unknown.
func (r *resolver) applyResults(c *call, ended bool, rc resultContext) bool {
	indexes := c.collectReported()
	if ended {
		for _, j := range c.collectMissing() {
			c.results[j] = r.missingResult(c, j)
			indexes = append(indexes, j)
		}
		slices.Sort(indexes)
	}
	if len(indexes) == 0 {
		return false
	}
	a := r.assess(c, indexes, rc)
	for _, j := range indexes {
		if c.results[j].Err != errCallHung { //nolint:errorlint // only missingResult sets it, unwrapped
			r.history.endHangs(c.record(j).Row)
		}
		r.applyResult(c, j, a, rc)
	}
	r.dest.reportDelivered(c, indexes)
	return true
}

// missingResult returns the result for a message that the sink did not report.
func (r *resolver) missingResult(c *call, j int) sink.Result {
	r.dest.sinkFault("did not report a result for a message")
	if c.status.Load() != callHung {
		return sink.Result{Status: sink.Unknown, Class: sink.ClassOther, Err: errNotReported}
	}
	avail := r.dest.availability
	if avail.blameHangs(r.history.recordHang(c.record(j).Row, len(c.msgs) == 1, avail.delivered())) {
		return sink.Result{Status: sink.Reject, Class: sink.ClassTimeout, Err: errAlwaysHangs}
	}
	return sink.Result{Status: sink.Unknown, Class: sink.ClassOther, Err: errCallHung}
}

// assess passes new results to the failure history and the breakers.
func (r *resolver) assess(c *call, indexes []int, rc resultContext) assessment {
	avail := r.dest.availability
	t := avail.tallyResults(c, indexes, rc.canceled, rc.now)
	if !rc.canceled && (t.failures() > 0 || r.history.hasStreaks()) {
		delivered := avail.delivered() + uint64(t.delivered)
		for _, j := range indexes {
			if rec := c.record(j); !avail.hasRule(rec) {
				r.history.record(attempt{row: rec.Row, eventType: typeOf(rec), result: &c.results[j], counted: c.claim.attempts(int(c.indexes[j])) > 0,
					created: rec.CreatedAt, probe: c.permit.isProbe(), deliveredBefore: c.deliveredBefore, delivered: delivered}, &t)
			}
		}
	}
	a := avail.observe(c, t, rc.now)
	if !avail.recentFailures() {
		r.history.endAllStreaks()
	}
	return a
}

func (r *resolver) applyResult(c *call, j int, a assessment, rc resultContext) {
	cl, i, res := c.claim, int(c.indexes[j]), &c.results[j]
	if res.Status == sink.Delivered {
		r.dest.causes.Finish(cl.record(i).Row)
		r.history.finish(cl.record(i).Row)
	}
	switch {
	case cl.state[i] == recReturnedInFlight:
		r.applyReturned(cl, i, res, rc.now)
	case cl.state[i] == recInFlight && r.applyOutOfOrder(cl, i, res, rc.now):
	case res.Status == sink.Delivered:
		cl.markPublished(i, res.Receipt)
	case c.withdrew(res):
		r.keys.pauseAfterFailure(cl, i, rc.now)
		r.giveBack(cl, i)
	default:
		r.keys.pauseAfterFailure(cl, i, rc.now)
		r.applyVerdict(c, j, classify(res, r.failureContext(c, j, a, rc)), rc)
	}
}

// applyReturned handles the result of a record that returned to the store while the sink had it.
// Its settlement reports an unknown delivery, because the relay could crash before this result.
// If the result shows that the message has not arrived, the next commit withdraws that report.
func (r *resolver) applyReturned(cl *activeClaim, i int, res *sink.Result, now time.Duration) {
	inOrder := !r.keys.followsFailure(cl, i)
	if mayHaveArrived(res) || res.Status != sink.NotSent && (!inOrder || res.Class == sink.ClassTimeout) {
		cl.redelivery[i] = true
	}
	if cl.stage >= stageSettling && !cl.mayHaveArrived(i) {
		r.late.withdraw(cl.record(i))
	}
	cl.setState(i, recReturned)
	r.recordLate(cl, i, res, inOrder, now)
}

// applyOutOfOrder handles the result of a record that follows a failed or detached record of
// its key, and reports whether it did. The record keeps its place in the order. If it was
// delivered after a failure, it is therefore delivered again.
func (r *resolver) applyOutOfOrder(cl *activeClaim, i int, res *sink.Result, now time.Duration) bool {
	block, followsFailure := r.keys.blockOf(cl, i), r.keys.followsFailure(cl, i)
	if block == nil && !followsFailure {
		return false
	}
	inOrder := !followsFailure && block.slow
	delivered, notSent := res.Status == sink.Delivered, res.Status == sink.NotSent
	if delivered && !inOrder && !r.dest.Sink.Capabilities().Partitioned {
		r.dest.sinkFault("delivered a message after an earlier message with the same key failed")
	}
	if !notSent {
		cl.redelivery[i] = true
	}
	switch {
	case block != nil:
		r.recordLate(cl, i, res, inOrder, now)
		cl.returnToStore(i)
	case delivered || notSent:
		cl.setState(i, recUnsent)
	default:
		return false // it has a failure of its own
	}
	return true
}

// recordLate remembers the result of a record that returns to the store.
func (r *resolver) recordLate(cl *activeClaim, i int, res *sink.Result, inOrder bool, now time.Duration) {
	if res.Status != sink.Delivered {
		r.keys.pauseAfterFailure(cl, i, now)
	}
	r.late.record(cl, i, res, inOrder)
}

func (r *resolver) failureContext(c *call, j int, a assessment, rc resultContext) failureContext {
	cl, i, rec, res := c.claim, int(c.indexes[j]), c.record(j), &c.results[j]
	streak := r.history.streak(rec.Row)
	a, failures := r.dest.availability.assessRecord(a, rec, res, streak, rc.now)
	return failureContext{
		assessment: a, failures: failures, firstFailure: streak.count == 1,
		attempts: cl.attempts(i), reoffers: cl.reoffers[i], retry: r.dest.retryOf(rec),
		detached: cl.state[i] != recInFlight, exclusive: cl.claim.Exclusive,
		hungAlone: res.Err == errCallHung && len(c.msgs) == 1, //nolint:errorlint // only missingResult sets it, unwrapped
		stale:     c.stale.Load(), canceled: rc.canceled, leaseExpired: rc.leaseExpired,
	}
}

func (r *resolver) applyVerdict(c *call, j int, v verdict, rc resultContext) {
	cl, i, res := c.claim, int(c.indexes[j]), &c.results[j]
	if mayHaveArrived(res) {
		cl.redelivery[i] = true
	}
	if v >= verdictRetryNow {
		cl.countAttempt(i, max(0, rc.now-c.began))
	}
	if res.Class != sink.ClassHeld && res.Class != sink.ClassStopped {
		r.history.setError(cl.record(i).Row, lastError{class: res.Class, err: res.Err, counted: v >= verdictRetryNow})
	}
	switch v {
	case verdictResend, verdictRetryNow:
		r.dest.trackFailure(cause.Failure{Row: cl.record(i).Row, InMemory: true, Counted: v == verdictRetryNow, Due: res.RetryAfter}, recordedClass(res), res.Err)
		cl.setState(i, recUnsent)
	case verdictReoffer:
		cl.reoffers[i]++
		cl.setState(i, recUnsent)
	case verdictDefer:
		var delay time.Duration
		if !rc.canceled {
			delay = r.backoff(cl, i, res.RetryAfter, rc.now)
		}
		err := res.Err
		if res.Status == sink.NotSent && rc.canceled && (res.Class == sink.ClassStopped || res.Class == sink.ClassHeld) {
			err = nil // the relay itself has kept it from being sent
		}
		r.deferRecord(cl, i, delay, recordedClass(res), err)
	case verdictRetryLater:
		r.retryLater(cl, i, res)
	case verdictFail:
		r.fail(cl, i, res.Class, res.Err)
	}
}

// backoff returns the delay after a failure that counts no attempt.
func (r *resolver) backoff(cl *activeClaim, i int, retryAfter, now time.Duration) time.Duration {
	rec := cl.record(i)
	return r.dest.availability.backoff(rec, r.dest.retryOf(rec).Base, retryAfter, r.history.streak(rec.Row).count, now)
}

// retryLater applies the retry policy after a counted attempt.
func (r *resolver) retryLater(cl *activeClaim, i int, res *sink.Result) {
	policy, n := r.dest.retryOf(cl.record(i)), cl.attempts(i)
	switch {
	case n >= policy.MaxAttempts:
		r.fail(cl, i, res.Class, res.Err)
	case policy.MaxAge > 0 && cl.waited(i) >= policy.MaxAge:
		r.fail(cl, i, sink.ClassExpired, fmt.Errorf("retried for longer than %v; last error: %s: %w", policy.MaxAge, res.Class, res.Err))
	default:
		o := cl.waiting(i, policy.after(n-policy.Immediate, res.RetryAfter, r.dest.relay.cfg.random), res.Class, res.Err)
		o.Waited = longer(o.Waited, o.Due)
		r.dest.relay.failureLog.retrying(r.dest, cl.record(i), res.Class, res.Err, n)
		r.dest.trackFailure(cause.Failure{Row: cl.record(i).Row, Counted: true, Due: o.Due}, res.Class, res.Err)
		r.resolve(cl, i, o)
	}
}

// deferRecord has a record wait in the store. It counts no attempt.
func (r *resolver) deferRecord(cl *activeClaim, i int, delay time.Duration, class sink.Class, err error) {
	r.dest.trackFailure(cause.Failure{Row: cl.record(i).Row, Due: delay}, class, err)
	r.resolve(cl, i, cl.waiting(i, delay, class, err))
}

// giveBackSpacing keeps older events first. Stores order by due time, but write rows in any order.
const giveBackSpacing = 200 * time.Microsecond

// giveBack leaves a record that was not sent to a Due claim. It records no error. A record
// outside its key's order stays claimed if it can, because the store would let the key overtake it.
func (r *resolver) giveBack(cl *activeClaim, i int) {
	if cl.record(i).Key != "" && r.keys.exempt(cl, i) && cl.state[i] != recDetached {
		cl.setState(i, recUnsent)
		return
	}
	r.postpone(cl, i, time.Duration(i)*giveBackSpacing)
}

// postpone has an unsent record wait in the store for a short time. An earlier call can have
// delivered the record, or still deliver it, so a reconciliation must outlast the delay.
func (r *resolver) postpone(cl *activeClaim, i int, delay time.Duration) {
	r.late.hiddenUntil = max(r.late.hiddenUntil, r.dest.relay.now()+delay+settleMargin)
	r.deferRecord(cl, i, delay, sink.ClassHeld, nil)
}

// fail marks a record as failed.
func (r *resolver) fail(cl *activeClaim, i int, class sink.Class, err error) {
	r.history.endStreak(cl.record(i).Row)
	r.history.finish(cl.record(i).Row)
	r.dest.causes.Finish(cl.record(i).Row)
	o := store.Outcome{State: store.Failed, Attempts: cl.attempts(i), Waited: cl.waited(i), Class: string(class), Message: errorText(err)}
	o.Free = r.dest.Order == Skip && !r.dest.needsDeadLetter(&o) // otherwise deadLetterPublisher sets it
	r.resolve(cl, i, o)
}

// resolve gives a record an outcome other than Published, and blocks its key unless the
// outcome frees it. The key of a detached record is blocked already.
func (r *resolver) resolve(cl *activeClaim, i int, o store.Outcome) {
	switch {
	case cl.state[i] == recDetached:
		r.late.invalidateAfter(cl, i)
	case o.State != store.Failed || !o.Free:
		r.keys.block(cl, i)
	}
	if o.State == store.Waiting && o.Message != "" {
		cl.postponed++
	}
	cl.setOutcome(i, o)
}

// deferUnsent has a record wait in the store without an attempt. It keeps its own error if it has one.
func (r *resolver) deferUnsent(cl *activeClaim, i int, delay time.Duration) {
	e := r.history.errors[cl.record(i).Row]
	if e.err == nil {
		e.class, e.err = r.dest.outageError()
	}
	r.dest.trackFailure(cause.Failure{Row: cl.record(i).Row, Counted: e.counted, Due: delay}, e.class, e.err)
	r.resolve(cl, i, cl.waiting(i, delay, e.class, e.err))
}

// backoffWithoutAttempt returns the delay of a record for which the retryShare has no room. It grows with each call.
func (r *resolver) backoffWithoutAttempt(cl *activeClaim, i int, now time.Duration) time.Duration {
	rec := cl.record(i)
	e := r.history.errors[rec.Row]
	e.deferrals++
	r.history.setError(rec.Row, e)
	return r.dest.availability.backoff(rec, min(time.Second, r.dest.retryOf(rec).Base), 0, r.history.streak(rec.Row).count+e.deferrals, now)
}

// applyLateAcks resolves the unsent records that have been acknowledged late.
func (r *resolver) applyLateAcks(claims []*activeClaim) {
	for _, cl := range claims {
		if cl.stage != stageStarted {
			continue
		}
		for i, s := range cl.state {
			if s == recUnsent && !r.keys.isBlocked(cl, i) {
				r.late.apply(cl, i)
			}
		}
	}
}

// reconcile resolves the started claims without sending anything. Records that were not
// acknowledged are left to the lease's next owner.
func (r *resolver) reconcile(claims []*activeClaim) {
	for _, cl := range claims {
		if cl.stage != stageStarted || cl.unresolved == 0 {
			continue
		}
		for i := range r.keys.unblockedUnsent(cl) {
			if !r.late.apply(cl, i) {
				r.deferRecord(cl, i, 0, sink.ClassStopped, nil)
			}
		}
	}
}

// releaseAll returns the unresolved records of all started claims to the store, at no cost.
// No call may be open.
func (r *resolver) releaseAll(claims []*activeClaim) {
	for _, cl := range claims {
		if cl.stage != stageStarted {
			continue
		}
		for i, s := range cl.state {
			if s == recInFlight { // its call was abandoned
				cl.redelivery[i] = true
			}
			switch {
			case s != recUnsent && s != recInFlight:
			case r.keys.isBlocked(cl, i):
				cl.returnToStore(i)
			default:
				r.deferRecord(cl, i, 0, sink.ClassStopped, nil)
			}
		}
	}
}

// releaseDetached does the same for the detached records of settled claims.
func (r *resolver) releaseDetached(claims []*activeClaim) {
	for _, cl := range claims {
		if cl.stage != stageSettled {
			continue
		}
		for i, s := range cl.state {
			if s == recDetached {
				cl.redelivery[i] = true
				r.deferRecord(cl, i, 0, sink.ClassStopped, nil)
			}
		}
	}
}
