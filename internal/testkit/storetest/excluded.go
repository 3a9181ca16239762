package storetest

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// history has the events of the destination "second" by expected state.
type history map[store.State][]outrider.Event

// startLate starts the destination "second" after some events were written,
// delivers later ones, skips one and leaves. A transaction that is open at the
// start has a lower id than an excluded event, but is delivered.
func (b *bench) startLate() history {
	b.t.Helper()
	if !b.caps.FanOut {
		b.t.Skip("no FanOut")
	}
	old, sent, skipped := events("a", "b"), events("a"), event("a")
	b.put(old[0])
	var open *tx
	if !b.harness.OneWriter {
		sent = append(sent, event("open"))
		open = b.begin()
		open.add(sent[1])
	}
	b.put(old[1])
	b.ledger.GivenUp("second", idsOf(old)...)
	m := b.to("second", both(false)...)
	if open != nil {
		open.commit()
	}
	b.put(sent[0])
	m.drain(len(sent), nil)
	b.put(skipped)
	m.settle(m.hand(), failed(1, false))
	b.operate("skip", func() (int, error) { return b.operator().Skip(b.ctx, store.Target{ID: skipped.ID}) }, 1)
	b.ledger.GivenUp("second", skipped.ID)
	m.idleAndLeave()
	return history{store.Excluded: old, store.Published: sent, store.Discarded: {skipped}}
}

func (m *member) idleAndLeave() {
	m.t.Helper()
	m.idle()
	if err := m.s.Leave(m.b.ctx); err != nil {
		m.t.Fatal(err)
	}
}

// wantHistory compares List, Show and Status with the expected states.
func (b *bench) wantHistory(h history) {
	b.t.Helper()
	for state, events := range h {
		page, err := b.inspector().List(b.ctx, store.ListParams{Destination: "second", State: state})
		if err != nil || len(page.Entries) != len(events) {
			b.t.Errorf("list %s: %d entries, want %d: %v", state, len(page.Entries), len(events), err)
		}
		expected := func(e store.Entry) bool {
			return e.Destination == "second" && e.State == state && (e.Reason == store.ReasonBeforeStart) == (state == store.Excluded)
		}
		for _, e := range events {
			shown, err := b.inspector().Show(b.ctx, e.ID)
			if err != nil || len(shown) != 1 || !slices.ContainsFunc(shown[0].Entries, expected) {
				b.t.Errorf("show: want %s, got %+v, %v", state, shown, err)
			}
		}
	}
	status, err := b.inspector().Status(b.ctx)
	if err != nil {
		b.t.Fatal(err)
	}
	want := map[string]int{"second": len(h[store.Excluded])}
	for _, d := range status.Destinations {
		if d.Excluded != (store.Count{N: int64(want[d.Name])}) {
			b.t.Errorf("status of %s: %+v excluded, want %d", d.Name, d.Excluded, want[d.Name])
		}
	}
}

// Events that are older than a destination are reported as excluded.
func testExcluded(b *bench) {
	b.wantHistory(b.startLate())
}

// A retired destination gets a new start position when it is added again.
func testExcludedAfterRetire(b *bench) {
	r, h := b.retirer(), b.startLate()
	all := slices.Concat(h[store.Excluded], h[store.Published], h[store.Discarded])
	retire := func() {
		if _, err := r.Retire(b.ctx, "second", false); err != nil {
			b.t.Fatal(err)
		}
	}
	retire()
	b.to("second", both(false)...).idleAndLeave()
	b.wantHistory(history{store.Excluded: all, store.Published: nil})
	retire()
	b.to("second", both(true)...)
	b.wantHistory(history{store.Pending: all, store.Excluded: nil})
}

// A rebase changes no event's state.
func testExcludedAfterRebase(b *bench) {
	rb, h := b.rebaser(), b.startLate()
	for range 2 {
		b.until("the outbox is rebased", func() bool { _, err := rb.Rebase(b.ctx, false); return err == nil })
		b.wantHistory(h)
		m, next := b.to("second", both(false)...), event("c")
		b.put(next)
		m.drain(1, nil)
		m.idleAndLeave()
		h[store.Published] = append(h[store.Published], next)
		b.wantHistory(h)
	}
}
