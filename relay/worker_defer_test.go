package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// In a partial outage, probes follow each other without a backoff. Other due keys must not wait
// until each record of the Due claim has been a probe.
func TestDueClaimIsRenewedWhileProbesContinue(t *testing.T) {
	for probedAfter, wantUnsent := range map[time.Duration]int{time.Second: 2, 2 * minDueAge: 0} {
		synctest.Test(t, func(t *testing.T) {
			b, ws := testBreaker(t, 1)
			w, cl := ws[0], startedClaim(1, "a", "b")
			time.Sleep(time.Minute)
			cl.claim.Kind, cl.fetchedAt = store.Due, w.relay.now()
			w.claims.due = cl
			b.state, b.window, b.backoffs, b.retryAt = CircuitRamping, 1, 2, cl.fetchedAt
			w.calls.share.startedAt[kindRetry] = cl.fetchedAt + probedAfter
			time.Sleep(3 * minDueAge)
			w.makeRoom()
			if cl.unsent != wantUnsent {
				t.Errorf("latest probe after %v: %d records stay claimed, want %d", probedAfter, cl.unsent, wantUnsent)
			}
		})
	}
}

// Retries that fill a small window must not keep later claims waiting.
func TestRetriesThatFillTheWindowAreDeferred(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ws := testBreaker(t, 1)
		w, cl := ws[0], startedClaim(1, "a", "b", "c")
		w.claims.fresh = []*activeClaim{cl}
		for i := range cl.state {
			w.resolver.history.streaks[cl.record(i).Row] = failureStreak{count: 1, tried: true}
		}
		time.Sleep(time.Minute)
		w.selector.fill(&call{claim: cl}, 1, 0, w.calls.room(2, w.relay.now()), w.relay.now())
		time.Sleep(w.dest.SlowAfter)
		w.makeRoom()
		if cl.unsent != 0 {
			t.Errorf("%d retries still keep later claims from being sent", cl.unsent)
		}
	})
}

// A deferred event would be no candidate until the next Due claim.
func TestUntriedEventStaysClaimedForAnEarlyProbe(t *testing.T) {
	for earlyIn, wantUnsent := range map[time.Duration]int{readLead / 4: 1, -readLead / 4: 0} {
		synctest.Test(t, func(t *testing.T) {
			b, ws := testBreaker(t, 1)
			w, head, next := ws[0], startedClaim(1, "a"), startedClaim(2, "b")
			time.Sleep(time.Minute)
			now := w.relay.now()
			head.fetchedAt, next.fetchedAt = now-readLead/2, now-readLead/2
			w.claims.fresh = []*activeClaim{head, next}
			b.state, b.window, b.backoffs, b.failingSince = CircuitRamping, 1, 2, 1
			b.early.notBefore, b.retryAt = now+earlyIn, now+readLead
			w.makeRoom()
			if head.unsent != wantUnsent {
				t.Errorf("early probe in %v: %d records stay claimed, want %d", earlyIn, head.unsent, wantUnsent)
			}
		})
	}
}
