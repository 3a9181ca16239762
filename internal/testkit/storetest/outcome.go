package storetest

import (
	"github.com/outrider-dev/outrider/store"
)

// outcomeTests check that all stores record an outcome in the same way.
var outcomeTests = []test{
	{"ScheduledUnblocksKey", testScheduledOutcome},
	{"ScheduledHeadUnblocksKey", testScheduledOutcomeOfHead},
	{"FailureWithoutClass", testFailureWithoutClass},
	{"RetryKeepsCrashCount", testRetryKeepsCrashCount},
	{"ReusedParameters", testReusedParameters},
}

var scheduled = store.Outcome{State: store.Scheduled}

// A record that is settled as Scheduled is claimed again, but the published records after it are not.
func testScheduledOutcome(b *bench) {
	m := b.owner()
	b.put(events("a", "a", "a")...)
	m.rescheduleFirst(m.hand())
}

// The same applies in a Due claim, where the record has blocked its key until then.
func testScheduledOutcomeOfHead(b *bench) {
	m := b.owner()
	b.put(events("a", "a", "a")...)
	m.settle(m.hand(), waiting(1, 0), pending)
	c := m.nextDue()
	m.start(c)
	m.rescheduleFirst(c)
}

// rescheduleFirst settles the first record of c as Scheduled and the others as Published. It
// then expects each undelivered event of the three exactly once.
func (m *member) rescheduleFirst(c *store.Claim) {
	m.t.Helper()
	first := c.Records[0].ID
	m.b.ledger.GivenUp(mainDest, first) // it leaves the order of its key
	for i := 1; i < len(c.Records); i++ {
		m.deliver(c, i)
	}
	m.settle(c, scheduled, published)
	m.b.ledger.Retried(mainDest, first)
	m.drain(1+3-len(c.Records), nil)
	m.idle()
	if missing := m.b.ledger.Missing(mainDest); len(missing) > 0 {
		m.t.Errorf("events %v were not delivered", idsOf(missing))
	}
}

// A Waiting outcome is a failed attempt even if it has no error class.
func testFailureWithoutClass(b *bench) {
	in, ok := b.Store.(store.Inspector)
	if !ok {
		b.t.Skip("not an Inspector")
	}
	m := b.owner()
	e := event("a")
	b.put(e)
	o := waiting(1, forever)
	o.Class = ""
	m.settle(m.hand(), o)
	d, err := in.Show(b.ctx, e.ID)
	if err != nil || len(d) != 1 || len(d[0].Entries) != 1 {
		b.t.Fatalf("show: %+v, %v", d, err)
	}
	if got := d[0].Entries[0]; got.LastFailure.IsZero() || got.Message != o.Message {
		b.t.Errorf("last failure at %v with message %q, want a time and %q", got.LastFailure, got.Message, o.Message)
	}
}

// The crashes that count against a suspected poison message still count after a failed attempt.
func testRetryKeepsCrashCount(b *bench) {
	m := b.mortalOwner()
	b.put(event("a"))
	c := m.hand()
	for range 2 { // only the second crash occurs while the event is sent in isolation
		m.die()
		m = b.heir()
		c = m.piece(1)
	}
	if got := c.Records[0].Starts; got != 1 {
		b.t.Fatalf("%d crashes count before the attempt, want 1", got)
	}
	m.settle(c, waiting(1, 0))
	if got := m.nextDue().Records[0].Starts; got != 1 {
		b.t.Errorf("%d crashes count after the attempt, want 1", got)
	}
}

// A caller may reuse the slices of an acknowledged commit. The next commit is not mistaken for a repetition.
func testReusedParameters(b *bench) {
	m := b.owner()
	e := events("a", "a")
	b.put(e...)
	c := m.hand()
	settle := []store.Settlement{settlement(c, inHand, pending)}
	if err := m.commit(settle); err != nil {
		b.t.Fatal(err)
	}
	m.deliver(c, 0)
	copy(settle[0].Outcomes, []store.Outcome{published, unchanged})
	if err := m.commit(settle); err != nil {
		b.t.Fatal(err)
	}
	wantIDs(b.t, "after the slow event", m.drain(1, nil), e[1])
	m.idle()
}
