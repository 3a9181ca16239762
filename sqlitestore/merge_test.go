package sqlitestore_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
)

// halves acquires the lanes in two leases.
func halves(t *testing.T, ses store.Session) (leases []store.Lease) {
	t.Helper()
	for range 2 {
		got, err := ses.Acquire(t.Context(), store.AcquireParams{Destination: "main", Lanes: 32})
		if err != nil || len(got) != 1 {
			t.Fatalf("acquired %v, %v", got, err)
		}
		leases = append(leases, got[0])
	}
	return leases
}

// Leases of which something is in hand are not joined: nobody would know of it
// any more. Not even if that has no key, or is a slow one alone.
func TestMergeWaitsForWhatIsInHand(t *testing.T) {
	ctx := t.Context()
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path})
	ses := join(t, s, 24*time.Hour)
	leases := halves(t, ses)
	l, other := leases[0], leases[1]
	x := db.begin(t)
	x.Add(t, outrider.Event{AggregateType: "t", AggregateID: "a", Type: "T", Payload: []byte("{}"), Unordered: true})
	x.Commit(t)
	if !l.Lanes.Has(1) { // of what has no key the id decides
		l, other = other, l
	}
	next := func(kind store.Kind) *store.Claim {
		t.Helper()
		c, err := ses.Claim(ctx, store.ClaimParams{Lease: l, Kind: kind, MaxRecords: 10, MaxBytes: 1 << 20})
		if err != nil || len(c.Records) != 1 {
			t.Fatalf("claimed %v, %v", c, err)
		}
		if err := ses.Commit(ctx, store.CommitParams{Lease: l, Start: []*store.Claim{c}}); err != nil {
			t.Fatal(err)
		}
		return c
	}
	settle := func(c *store.Claim, o store.Outcome) {
		t.Helper()
		err := ses.Commit(ctx, store.CommitParams{Lease: l, Settle: []store.Settlement{{Claim: c, Outcomes: []store.Outcome{o}}}})
		if err != nil {
			t.Fatal(err)
		}
	}
	joins := func() bool {
		t.Helper()
		_, ok, err := ses.(store.Merger).Merge(ctx, l, other)
		if err != nil {
			t.Fatal(err)
		}
		return ok
	}
	settle(next(store.Fresh), store.Outcome{State: store.Waiting, Attempts: 1})
	c := next(store.Due)
	if joins() {
		t.Fatal("joined, with a Due claim in hand")
	}
	settle(c, store.Outcome{State: store.InHand})
	if joins() {
		t.Fatal("joined, with a slow message in hand")
	}
	settle(c, store.Outcome{State: store.Published})
	for n := 0; !joins(); n++ { // they may have to come to one place first
		if n == 10 {
			t.Fatal("not joined, with nothing in hand")
		}
		for _, x := range leases {
			got, err := ses.Claim(ctx, store.ClaimParams{Lease: x, MaxRecords: 10, MaxBytes: 1 << 20})
			if err != nil || len(got.Records) > 0 {
				t.Fatalf("claimed %v, %v", got, err)
			}
		}
	}
}

// A page of which nothing is to be sent, and which was read while a commit was on
// its way, is done when that is: nothing waits for another commit, least of all
// leases that are to be joined and read nothing until then.
func TestMergeBehindAPageThatWasPassed(t *testing.T) {
	ctx := t.Context()
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path})
	ses := join(t, s, 24*time.Hour)
	leases := halves(t, ses)
	l := leases[0]
	var keys []string // of its lanes
	for i := 0; len(keys) < 2; i++ {
		if key := strconv.Itoa(i); l.Lanes.Has(outrider.Lane(key)) {
			keys = append(keys, key)
		}
	}
	put := func(key string) {
		t.Helper()
		x := db.begin(t)
		x.Add(t, outrider.Event{AggregateType: "t", AggregateID: key, Type: "T", Payload: []byte("{}")})
		x.Commit(t)
	}
	fresh := func(l store.Lease, n int) *store.Claim {
		t.Helper()
		c, err := ses.Claim(ctx, store.ClaimParams{Lease: l, MaxRecords: 10, MaxBytes: 1 << 20})
		if err != nil || len(c.Records) != n {
			t.Fatalf("claimed %v, %v; want %d", c, err, n)
		}
		return c
	}
	commit := func(p store.CommitParams) {
		t.Helper()
		p.Lease = l
		if err := ses.Commit(ctx, p); err != nil {
			t.Fatal(err)
		}
	}
	settled := func(c *store.Claim, o store.State) store.CommitParams {
		return store.CommitParams{Settle: []store.Settlement{{Claim: c, Outcomes: []store.Outcome{{State: o, Attempts: 1}}}}}
	}
	put(keys[0])
	c := fresh(l, 1)
	commit(store.CommitParams{Start: []*store.Claim{c}})
	commit(settled(c, store.Failed))
	put(keys[1])
	c = fresh(l, 1)
	commit(store.CommitParams{Start: []*store.Claim{c}})
	put(keys[0]) // behind a head that has failed: nothing to be sent

	locked, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer locked.Rollback() // after the commit it is a no-op
	done := make(chan error, 1)
	go func() {
		p := settled(c, store.Published)
		p.Lease = l
		done <- ses.Commit(ctx, p)
	}()
	testkit.Until(t, "the commit to wait for the database", func() bool { return sqlitestore.Writes(ses, l) })
	fresh(l, 0)
	if err := locked.Rollback(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	for n := 0; ; n++ { // they have to come to one place first
		_, ok, err := ses.(store.Merger).Merge(ctx, l, leases[1])
		if err != nil {
			t.Fatal(err)
		}
		if ok {
			break
		}
		if n == 10 {
			t.Fatal("not joined, with nothing in hand")
		}
		for _, x := range leases {
			fresh(x, 0)
		}
	}
}

// Leases that do not come together, as while a message is in hand for long, do not
// stand at the place where they were to meet for ever.
func TestMergeInVainHoldsNothingUp(t *testing.T) {
	ctx, clock := t.Context(), newClock()
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path, Now: clock.Now})
	ses := join(t, s, 24*time.Hour)
	leases := halves(t, ses)
	put := func() (c *store.Claim) { // of any of the two
		t.Helper()
		x := db.begin(t)
		x.Add(t, outrider.Event{AggregateType: "t", AggregateID: "a", Type: "T", Payload: []byte("{}")})
		x.Commit(t)
		for _, l := range leases {
			got, err := ses.Claim(ctx, store.ClaimParams{Lease: l, MaxRecords: 10, MaxBytes: 1 << 20})
			if err != nil {
				t.Fatal(err)
			}
			if len(got.Records) > 0 {
				c = got
			}
		}
		return c
	}
	c := put()
	if err := ses.Commit(ctx, store.CommitParams{Lease: c.Lease, Start: []*store.Claim{c}}); err != nil {
		t.Fatal(err)
	}
	for i := range 5 { // every few seconds, as a relay does
		if _, ok, err := ses.(store.Merger).Merge(ctx, leases[0], leases[1]); ok || err != nil {
			t.Fatalf("joined: %v, %v", ok, err)
		}
		if c := put(); c != nil {
			if i == 0 {
				t.Error("nothing stops")
			}
			return
		}
		clock.Advance(6 * time.Second)
	}
	t.Error("nothing is read any more")
}

// A page of which nothing is to be sent grows while the commit that passes it is
// on its way, and then the leases are joined: what the other one has in it is not
// passed over.
func TestMergeBehindAPageThatHasGrown(t *testing.T) {
	ctx := t.Context()
	db := makeDB(t)
	s := open(t, sqlitestore.Config{Path: db.path})
	ses := join(t, s, 24*time.Hour)
	leases := halves(t, ses)
	a, b := leases[0], leases[1]
	put := func(l store.Lease) {
		t.Helper()
		key := 0
		for !l.Lanes.Has(outrider.Lane(strconv.Itoa(key))) {
			key++
		}
		x := db.begin(t)
		x.Add(t, outrider.Event{AggregateType: "t", AggregateID: strconv.Itoa(key), Type: "T", Payload: []byte("{}")})
		x.Commit(t)
	}
	claim := func(l store.Lease, want int) *store.Claim {
		t.Helper()
		c, err := ses.Claim(ctx, store.ClaimParams{Lease: l, MaxRecords: 10, MaxBytes: 1 << 20})
		if err != nil || len(c.Records) != want {
			t.Fatalf("%d events came, want %d: %v", len(c.Records), want, err)
		}
		return c
	}
	commit := func(p store.CommitParams) {
		t.Helper()
		if err := ses.Commit(ctx, p); err != nil {
			t.Fatal(err)
		}
	}
	hand := func(l store.Lease) (settle store.CommitParams) {
		t.Helper()
		c := claim(l, 1)
		commit(store.CommitParams{Lease: l, Start: []*store.Claim{c}})
		return store.CommitParams{Lease: l, Settle: []store.Settlement{{Claim: c, Outcomes: []store.Outcome{{State: store.Published}}}}}
	}
	put(a)
	ofA := hand(a)
	put(b)
	claim(a, 0) // passes it over
	commit(hand(b))
	sqlitestore.LoseAnswer(ses) // so it is on its way, for all that is known
	if err := ses.Commit(ctx, ofA); err == nil {
		t.Fatal("the answer was not lost")
	}
	put(b)
	claim(a, 0)
	commit(ofA)
	joined, ok, err := ses.(store.Merger).Merge(ctx, a, b)
	if err != nil || !ok {
		t.Fatal("not joined", ok, err)
	}
	put(a)
	claim(joined, 2)
}
