package storetest

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func (b *bench) requireReportedClaims() {
	b.t.Helper()
	if !b.harness.ReportsClaims {
		b.t.Skip("no ReportsClaims")
	}
}

// entriesOf returns the entry of each event.
func (b *bench) entriesOf(events []outrider.Event) (entries []store.Entry) {
	b.t.Helper()
	for _, e := range events {
		details, err := b.inspector().Show(b.ctx, e.ID)
		if err != nil || len(details) != 1 || len(details[0].Entries) != 1 {
			b.t.Fatalf("show %s: %+v, %v", e.ID, details, err)
		}
		entries = append(entries, details[0].Entries[0])
	}
	return entries
}

// claimSuccessors delivers the first three of eight events of a key, and starts a claim of the next three.
func (b *bench) claimSuccessors(m *member) ([]outrider.Event, *store.Claim) {
	b.t.Helper()
	m.params.KeyShare = 3
	burst := spread(8, 1)
	b.put(burst...)
	m.finish(m.hand())
	c := m.nextDue()
	m.start(c)
	wantIDs(b.t, "the second claim", c.Records, burst[3:6]...)
	return burst, c
}

// The claimed events of a key that has exceeded its share are PUBLISHING, and the others are not.
func testClaimedSuccessors(b *bench) {
	b.requireReportedClaims()
	m := b.owner()
	burst, c := b.claimSuccessors(m)
	want := []store.State{store.Published, store.InHand, store.Pending}
	for i, e := range b.entriesOf(burst) {
		if e.State != want[i/3] {
			b.t.Errorf("event %d is %v, want %v", i, e.State, want[i/3])
		}
	}
	s, err := b.inspector().Status(b.ctx)
	if err != nil || s.Destinations[0].Publishing.N != 3 || s.Destinations[0].Pending.N != 2 {
		b.t.Errorf("status is %+v, %v; want 3 publishing and 2 pending", s.Destinations, err)
	}
	if _, ok := b.Store.(store.SQLStore); ok {
		b.wantScan(inStates(mainDest, store.InHand), burst[3:6]...)
		b.wantScan(inStates(mainDest, store.Pending), burst[6:]...)
	}
	m.finish(c)
	m.drain(2, nil)
}

// An event that was claimed at a crash is PUBLISHING or Interrupted until it has an outcome: a new
// event, a retry, or a successor of a key.
func testInterrupted(b *bench) {
	b.requireReportedClaims()
	m := b.mortalOwner()
	retried, fresh := events("retried"), events("fresh", "")
	burst, c := b.claimSuccessors(m)
	b.put(retried...)
	m.settle(m.hand(), waiting(1, 0))
	m.start(m.nextDue())
	b.put(fresh...)
	m.hand()
	m.deliver(c, 0)
	check := func(when string) {
		b.t.Helper()
		for i, e := range b.entriesOf(slices.Concat(burst[3:6], retried, fresh)) {
			if e.State != store.InHand && !e.Interrupted {
				b.t.Errorf("%s, claimed event %d is %+v", when, i, e)
			}
		}
		for i, e := range b.entriesOf(slices.Concat(burst[:3], burst[6:])) {
			if e.State == store.InHand || e.Interrupted {
				b.t.Errorf("%s, unclaimed event %d is %+v", when, i, e)
			}
		}
	}
	m.die()
	check("after the crash")
	m = b.heir()
	check("after the takeover")
	m.drain(8, nil)
}
