package relay

import (
	"testing"

	"github.com/outrider-dev/outrider/sink"
)

func TestClassify(t *testing.T) {
	var (
		refused     = answer(sink.Retry, sink.ClassRefused)
		throttled   = answer(sink.Retry, sink.ClassThrottled)
		unreachable = answer(sink.NotSent, sink.ClassUnreachable)
		held        = answer(sink.NotSent, sink.ClassHeld)
		timeout     = answer(sink.Unknown, sink.ClassTimeout)
		lost        = answer(sink.Unknown, sink.ClassUnreachable)

		down    = assessment{down: true, keepClaimed: true}
		healthy = assessment{othersDelivered: true}
	)
	type facts = failureContext
	for _, c := range []struct {
		name   string
		result sink.Result
		facts  facts
		want   verdict
	}{
		{"rejected", answer(sink.Reject, sink.ClassInvalid), facts{assessment: down}, verdictFail},
		{"refused", refused, facts{attempts: 2}, verdictRetryNow},
		{"refused too often", refused, facts{attempts: 3}, verdictRetryLater},
		{"refused when detached", refused, facts{detached: true}, verdictRetryLater},
		{"refused with a delay", sink.Result{Status: sink.Retry, RetryAfter: 1}, facts{}, verdictRetryLater},
		{"throttled destination", throttled, facts{assessment: assessment{keepClaimed: true}}, verdictResend},
		{"throttled target", throttled, facts{assessment: healthy}, verdictDefer},
		{"short outage", unreachable, facts{assessment: down, failures: 7}, verdictResend},
		{"long outage", unreachable, facts{assessment: down, failures: 8}, verdictDefer},
		{"outage when detached", unreachable, facts{assessment: down, detached: true}, verdictDefer},
		{"outage at shutdown", unreachable, facts{assessment: down, canceled: true}, verdictDefer},
		{"held", held, facts{reoffers: 2}, verdictReoffer},
		{"held too often", held, facts{reoffers: 3}, verdictDefer},
		{"held in a stale call", held, facts{reoffers: 3, stale: true}, verdictResend},
		{"call timed out first", answer(sink.NotSent, sink.ClassStopped), facts{}, verdictResend},
		{"timeout of this message", timeout, facts{assessment: healthy}, verdictRetryLater},
		{"timeout of all", timeout, facts{failures: 1}, verdictResend},
		{"repeated timeout of all", timeout, facts{failures: 2}, verdictDefer},
		{"timeout in a partial outage", timeout, facts{assessment: assessment{partial: true}}, verdictDefer},
		{"timeout at shutdown", timeout, facts{assessment: healthy, canceled: true}, verdictDefer},
		{"timeout in crash recovery", timeout, facts{assessment: healthy, exclusive: true}, verdictDefer},
		{"lease expired", timeout, facts{assessment: healthy, leaseExpired: true}, verdictResend},
		{"hung alone", timeout, facts{assessment: healthy, hungAlone: true}, verdictDefer},
		{"connection lost once", lost, facts{assessment: healthy, firstFailure: true}, verdictResend},
		{"connection lost again", lost, facts{assessment: healthy}, verdictRetryLater},
	} {
		c.facts.retry = &Retry{Immediate: 3, MaxAttempts: 20}
		if got := classify(&c.result, c.facts); got != c.want {
			t.Errorf("%s: verdict %d, want %d", c.name, got, c.want)
		}
	}
}
