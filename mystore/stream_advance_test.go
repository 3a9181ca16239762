package mystore_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/store"
)

func (o *leaseOwner) tryAdvance(settle []store.Settlement) (*store.Claim, error) {
	return o.session.(store.StreamSession).Advance(o.t.Context(), store.ClaimParams{Lease: o.lease, MaxRecords: 50, MaxBytes: 1 << 20}, settle)
}

func TestStreamAdvanceTakesAPollAndOneCommit(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		s, proxy := db.openThroughProxy(t)
		o := db.own(t, s)
		var counts []int
		var settle []store.Settlement
		for i := range 10 {
			o.insert(fmt.Sprint("a", i))
			before := proxy.RoundTrips()
			c, err := o.tryAdvance(settle)
			if c == nil || len(c.Records) != 1 || !c.Steady {
				t.Fatalf("claimed %+v, %v", c, err)
			}
			counts, settle = append(counts, proxy.RoundTrips()-before), o.settlement(c).Settle
		}
		if slices.Min(counts[1:]) != 2 { // the others can include periodic checks
			t.Errorf("round trips per batch: %v", counts)
		}
		again := o.successor().expect(store.Fresh, "a9")
		if sent := settle[0].Claim.Records[0]; !again.Redelivery || again.Records[0].Sequence != sent.Sequence || again.Records[0].ID != sent.ID {
			t.Errorf("sent %+v, and then %+v", sent, again)
		}
		o.insert("b1")
		if c, _ := o.tryAdvance(nil); c != nil {
			t.Errorf("the previous owner has started %+v", c)
		}
	})
}

func TestStreamAdvanceResolvesAnAmbiguousCommit(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		o := db.own(t, db.openStream(t, mystore.Config{}))
		o.insert("a1")
		o.session.(faultySession).LoseAnswer(true)
		if _, err := o.tryAdvance(nil); err == nil {
			t.Fatal("the response was not lost")
		}
		o.insert("a2")
		o.settle(o.expect(store.Fresh, "a1"))
		o.settle(o.expect(store.Fresh, "a2"))
		o.expectNothing()
	})
}

func TestStreamAdvanceStartsNothingAfterAConflict(t *testing.T) {
	t.Parallel()
	onEachStream(t, func(t *testing.T, db *testDB) {
		s, proxy := db.openThroughProxy(t)
		o := db.own(t, s)
		o.insert("a1")
		conflict := sync.OnceFunc(func() { db.exec(t, `update outbox_stream set version = version + 1, token = 1`) })
		proxy.LoseAnswer(func(request []byte) bool { // runs before the server gets the request
			if bytes.Contains(request, []byte("update outbox_stream set version")) {
				conflict()
			}
			return false
		})
		if c, err := o.tryAdvance(nil); err != nil || c != nil && len(c.Records) > 0 {
			t.Fatalf("started %+v, %v", c, err)
		}
		o.settle(o.expect(store.Fresh, "a1"))
		o.successor().expectNothing()
	})
}
