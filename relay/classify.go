package relay

import (
	"errors"

	"github.com/outrider-dev/outrider/sink"
)

// The errors that the relay itself stores with an event.
var (
	errWorkerDied  = errors.New("the relay crashed repeatedly while delivering this event in isolation")
	errDeferred    = errors.New("the destination or this event's target is unavailable")
	errNotReported = errors.New("the sink reported no result for the message")
	errCallHung    = errors.New("the sink's Publish call for this message did not return")
	errAlwaysHangs = errors.New("the sink's Publish call hangs repeatedly on this message")
)

// verdict is what happens to a message that was not delivered.
type verdict uint8

const (
	// These count no attempt.
	verdictResend  verdict = iota // stay claimed, and resend when the destination allows it
	verdictReoffer                // the same, for a message that the sink held back; limited by maxReoffers
	verdictDefer                  // wait in the store

	// These count an attempt.
	verdictRetryNow   // stay claimed, and resend
	verdictRetryLater // wait in the store, or fail if the retry policy is exhausted
	verdictFail
)

const (
	// After this many uncounted failures, an event waits in the store between attempts,
	// where an operator can see its error and skip it. The second limit is higher so that
	// a short outage writes nothing to the store.
	deferAfterUnknown     = 2
	deferAfterUnavailable = 8

	// maxReoffers limits the immediate offers of a message that the sink holds back for its
	// own reasons, for example to send it in isolation.
	maxReoffers = 3
)

// failureContext is what classify needs to know in addition to the result.
type failureContext struct {
	assessment

	// The message.
	failures     int  // consecutive uncounted failures, including this one
	firstFailure bool // failureHistory has exactly one
	attempts     int  // counted attempts before this one
	reoffers     int
	retry        *Retry
	detached     bool // its claim is settled, so it cannot be resent from memory
	exclusive    bool // it is in a crash-recovery batch

	// The call.
	hungAlone    bool // it hung, and had no other message
	stale        bool // the sink was told to stop because another message failed
	canceled     bool // the relay is stopping
	leaseExpired bool // the relay canceled it for that reason
}

// classify decides what happens to a message that was not delivered. A refusal counts an
// attempt. A message that was not sent, was throttled or met an outage does not. An unknown
// result counts only if other messages were delivered meanwhile, because otherwise it is
// evidence about the destination.
func classify(r *sink.Result, f failureContext) verdict {
	var v verdict
	switch r.Status {
	case sink.Reject:
		v = verdictFail
	case sink.Retry:
		v = classifyRetry(r, f)
	case sink.NotSent:
		v = classifyNotSent(r, f)
	default:
		v = classifyUnknown(r, f)
	}
	if f.detached && (v == verdictResend || v == verdictReoffer) {
		return verdictDefer
	}
	return v
}

func classifyRetry(r *sink.Result, f failureContext) verdict {
	n := f.attempts + 1
	switch {
	case unavailable(r) && f.keepClaimed && !f.canceled && f.failures < deferAfterUnavailable:
		return verdictResend
	case unavailable(r):
		return verdictDefer
	case r.RetryAfter == 0 && !f.detached && !f.canceled && n <= f.retry.Immediate && n < f.retry.MaxAttempts:
		return verdictRetryNow
	}
	return verdictRetryLater
}

func classifyNotSent(r *sink.Result, f failureContext) verdict {
	held := r.Class == sink.ClassHeld
	switch {
	case f.down && !held && f.failures >= deferAfterUnavailable:
		return verdictDefer
	case (f.down || f.keepClaimed && unavailable(r)) && !f.canceled:
		return verdictResend
	case held && (f.stale || errors.Is(r.Err, sink.ErrLeaseExpired)):
		return verdictResend
	case held && f.reoffers < maxReoffers && !f.canceled:
		return verdictReoffer
	case r.Class == sink.ClassStopped && !f.canceled && !f.exclusive: // the call timed out first
		return verdictResend
	}
	return verdictDefer
}

func classifyUnknown(r *sink.Result, f failureContext) verdict {
	outage := f.down || !f.othersDelivered
	switch {
	case f.canceled, f.exclusive, f.partial && !f.othersDelivered:
		return verdictDefer
	case f.hungAlone: // other messages go first, to show whether this one is the cause
		return verdictDefer
	case f.leaseExpired:
		return verdictResend
	case outage && f.failures >= deferAfterUnknown:
		return verdictDefer
	case outage: // a few of these open the breaker
		return verdictResend
	case r.Class == sink.ClassUnreachable && f.firstFailure:
		// An outage can begin in the middle of a call. A message that breaks connections will do so again.
		return verdictResend
	}
	return verdictRetryLater
}
