package relay

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// storeClaim returns a claim with one record for each key. Rows are "SEQ/INDEX".
func storeClaim(kind store.Kind, seq int64, keys ...string) *store.Claim {
	c := &store.Claim{Kind: kind}
	for i, key := range keys {
		c.Records = append(c.Records, outrider.Record{Event: outrider.Event{Key: key}, Row: fmt.Sprintf("%d/%d", seq, i)})
	}
	return c
}

// startedClaim returns a Fresh claim that may be sent.
func startedClaim(seq int64, keys ...string) *activeClaim {
	cl := newActiveClaim()
	cl.load(storeClaim(store.Fresh, seq, keys...), seq, share{})
	cl.stage = stageStarted
	return cl
}

func (cl *activeClaim) mustHaveStates(t *testing.T, want ...recordState) {
	t.Helper()
	if !slices.Equal(cl.state, want) {
		t.Errorf("claim %d has states %v, want %v", cl.seq, cl.state, want)
	}
}

func TestClaimIsSettleableWhenAllRecordsAreResolved(t *testing.T) {
	cl := startedClaim(1, "a", "b", "c")
	for i := range 3 {
		cl.setState(i, recInFlight)
	}
	cl.advance()
	cl.setState(1, recUnsent)
	if cl.unsent != 1 || cl.unresolved != 3 || cl.firstUnsent != 1 {
		t.Fatalf("after a resend: %+v", cl)
	}
	cl.markPublished(0, "")
	cl.returnToStore(1)
	if cl.settleable() {
		t.Fatal("settleable with a record in flight")
	}
	if cl.detach(2); !cl.settleable() {
		t.Fatal("a detached record prevents the settlement")
	}
	cl.markPublished(2, "")
	if cl.outcomes[2].State != store.InHand || cl.lateOutcomes[2].State != store.Published {
		t.Errorf("a late outcome changed the first settlement: %+v", cl)
	}
}
