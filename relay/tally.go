package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// unavailable reports whether a result means that the target is unreachable or throttled.
func unavailable(r *sink.Result) bool {
	return r.Status != sink.Delivered && r.Status != sink.Reject &&
		(r.Class == sink.ClassUnreachable || r.Class == sink.ClassThrottled)
}

// tally summarizes what some results indicate about the destination.
type tally struct {
	delivered   int
	refused     int // definite refusals, which show that the destination responds
	rejected    int // the permanent ones among them
	unknown     int
	held        int // held back by the sink
	unreachable int
	throttled   int
	partial     int           // unreachable or throttled, with sink.Result.Part
	retryAfter  time.Duration // the longest among the throttled results
	err         error         // the latest

	disconnected int // failures of the connection, which are also unreachable, unknown or partial

	// Set by failureHistory.
	isolated  int // unknown results that are specific to their message
	recovered int // deliveries of messages that had failed before
	repeated  int // failures of messages that had failed before
	bypassed  int // repeated failures with a delivery of another message in between
}

// failures counts the results that can indicate an outage.
func (t *tally) failures() int { return t.unreachable + t.throttled + t.unknown + t.partial }

func (t *tally) count(r *sink.Result) {
	switch {
	case r.Status == sink.Delivered:
		t.delivered++
		return
	case r.Status == sink.Reject:
		t.refused++
		t.rejected++
		return
	case r.Part && unavailable(r):
		t.partial++
	case r.Class == sink.ClassUnreachable && r.Status != sink.Unknown: // a message can cause a lost connection
		t.unreachable++
	case r.Class == sink.ClassThrottled:
		t.throttled++
		t.retryAfter = max(t.retryAfter, r.RetryAfter)
	case r.Status == sink.NotSent && r.Class == sink.ClassHeld:
		t.held++
		return
	case r.Status == sink.Retry && r.Class != sink.ClassTimeout:
		t.refused++
		return
	default:
		t.unknown++
	}
	if r.Class == sink.ClassUnreachable {
		t.disconnected++
	}
	if r.Err != nil {
		t.err = r.Err
	}
}

func (t *tally) add(o tally) {
	t.delivered += o.delivered
	t.refused += o.refused
	t.rejected += o.rejected
	t.unknown += o.unknown
	t.held += o.held
	t.unreachable += o.unreachable
	t.throttled += o.throttled
	t.partial += o.partial
	t.disconnected += o.disconnected
	t.retryAfter = max(t.retryAfter, o.retryAfter)
	t.isolated += o.isolated
	t.recovered += o.recovered
	t.repeated += o.repeated
	t.bypassed += o.bypassed
	if o.err != nil {
		t.err = o.err
	}
}
