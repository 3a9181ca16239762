package storetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var retainTests = []test{
	{"Unfinished", testRetainUnfinished},
	{"BlockedKey", testRetainBlockedKey},
	{"LateCommit", testRetainLateCommit},
	{"Periods", testRetainPeriods},
	{"Pages", testRetainPages},
	{"Read", testRetainRead},
	{"RollsBack", testRetainRollsBack},
	{"Changed", testRetainChanged},
	{"Erase", testRetainErase},
	{"EveryDestination", testRetainEveryDestination},
	{"NewDestination", testRetainNewDestination},
	{"ErasedNotDelivered", testRetainErasedNotDelivered},
	{"Excluded", testRetainExcluded},
	{"Rebase", testRetainRebase},
}

// Pending, waiting, blocked, delayed, claimed and FAILED events are kept.
func testRetainUnfinished(b *bench) {
	r := b.retention()
	e := b.sorts(b.owner())
	r.remove(allFinished, e[0])
	b.wantStored(false, e[0])
	b.wantStored(true, e[1:]...)
}

// A FAILED event retains itself and its blocked successors, and nothing else.
func testRetainBlockedKey(b *bench) {
	r, m, e := b.retention(), b.owner(), events("a", "a", "b", "a")
	b.put(e...)
	c := m.hand()
	m.deliver(c, 0, 2)
	m.settle(c, published, failed(1, false), published, pending)
	r.remove(allFinished, e[0], e[2])
	m.discard(e[1])
	r.remove(allFinished, e[1])
	b.wantStored(false, e[:3]...)
	wantIDs(b.t, "the successor", m.drain(1, nil), e[3])
	r.remove(allFinished, e[3])
	r.remove(allFinished, m.publishNew(event("a"))...)
}

// An event that commits between two expired ones is not removed with them.
func testRetainLateCommit(b *bench) {
	if b.harness.OneWriter {
		b.t.Skip("OneWriter")
	}
	r, m, e := b.retention(), b.owner(), events("a", "late", "b")
	m.publishNew(e[0])
	open := b.begin()
	open.add(e[1])
	m.publishNew(e[2])
	listed := r.expect(allFinished, e[0], e[2])
	open.commit()
	for _, s := range listed.segments {
		if err := r.Drop(b.ctx, s, noRecord); err != nil {
			b.t.Fatal(err)
		}
	}
	r.expect(allFinished)
	wantIDs(b.t, "the late event", m.drain(1, nil), e[1])
}

func periods(p store.Periods) store.SegmentParams { return store.SegmentParams{Periods: p} }

// Each state has its own period, and zero means forever.
func testRetainPeriods(b *bench) {
	r, m, e := b.retention(), b.owner(), events("published", "discarded")
	m.publishNew(e[0])
	b.put(e[1])
	m.settle(m.hand(), failed(1, false))
	m.discard(e[1])
	got := r.expect(allFinished, e...)
	for i, want := range []store.State{store.Published, store.Discarded} {
		if states := got.events[e[i].ID].States; len(states) != 1 || states[mainDest] != want {
			b.t.Errorf("states are %v, want %v", states, want)
		}
	}
	r.expect(periods(store.Periods{}))
	r.expect(periods(store.Periods{Published: forever, Discarded: forever}))
	r.expect(periods(store.Periods{Published: instant}), e[0])
	r.expect(periods(store.Periods{Published: instant, Discarded: forever}), e[0])
	r.expect(periods(store.Periods{Discarded: instant}), e[1])
	r.remove(periods(store.Periods{Published: forever, Discarded: instant}), e[1])
	b.wantStored(true, e[0])
}

// A pass lists each event once, in segments that can be dropped afterward.
func testRetainPages(b *bench) {
	r, p := b.retention(), allFinished
	p.Limit = 4
	for _, s := range r.remove(p, b.owner().publishNew(spread(15, 5)...)...).segments {
		if len(s.Rows) > p.Limit {
			b.t.Errorf("a segment has %d rows, want at most %d", len(s.Rows), p.Limit)
		}
	}
}

// A segment has the events as they were delivered.
func testRetainRead(b *bench) {
	r, m, e := b.retention(), b.owner(), events("a", "large")
	e[0].Headers = map[string]string{"tenant": "acme"}
	e[1].Payload = fmt.Appendf(nil, `{"text": %q}`, strings.Repeat("x", 50_000))
	b.put(e...)
	sent := m.drain(len(e), nil)
	listed := r.expect(allFinished, e...)
	for _, want := range sent {
		got := listed.events[want.ID].Record
		if got.Row != want.Row || got.Key != want.Key || got.Type != want.Type || !got.CreatedAt.Equal(want.CreatedAt) ||
			!maps.Equal(got.Headers, want.Headers) || !bytes.Equal(got.Payload, want.Payload) {
			b.t.Errorf("the event of key %q differs from the delivered one", want.Key)
		}
	}
	calls, stop := 0, errors.New("stop")
	err := r.ReadSegment(b.ctx, listed.segments[0], func(store.Retained) error { calls++; return stop })
	if !errors.Is(err, stop) || calls != 1 {
		b.t.Errorf("after an error: %d calls, %v", calls, err)
	}
}

// An error from the callback rolls the removal back.
func testRetainRollsBack(b *bench) {
	r, stop := b.retention(), errors.New("stop")
	e := b.owner().publishNew(event("a"))
	err := r.Drop(b.ctx, r.expect(allFinished, e...).segments[0], func(ctx context.Context, tx outrider.Execer) error {
		if _, err := tx.ExecContext(ctx, `select 1`); err != nil {
			return err
		}
		return stop
	})
	if !errors.Is(err, stop) {
		b.t.Errorf("drop: %v, want the callback's error", err)
	}
	b.wantStored(true, e...)
}

// A segment that has lost an event is left unchanged.
func testRetainChanged(b *bench) {
	r, m, e := b.retention(), b.owner(), events("a", "b")
	m.publishNew(e[0])
	part := r.expect(allFinished, e[0]).segments[0]
	m.publishNew(e[1])
	whole := r.expect(allFinished, e...).segments[0]
	if err := r.Drop(b.ctx, part, noRecord); err != nil {
		b.t.Fatal(err)
	}
	if err := r.Drop(b.ctx, whole, noRecord); !errors.Is(err, store.ErrSegmentChanged) {
		b.t.Errorf("drop: %v, want ErrSegmentChanged", err)
	}
	b.wantStored(true, e[1])
}

// Erasure removes only the payloads of finished events, which still expire.
func testRetainErase(b *bench) {
	r := b.retention()
	e := b.sorts(b.owner())
	r.remove(allPayloads, e[0])
	for i := range e {
		d, err := b.inspector().Show(b.ctx, e[i].ID)
		if err != nil || len(d) != 1 || bytes.Contains(d[0].Record.Payload, []byte(`"n"`)) != (i > 0) {
			b.t.Errorf("event %d: %+v, %v", i, d, err)
		}
	}
	r.remove(allFinished, e[0])
}

// An event is kept without destinations, until all have finished it, and for the
// longest of their periods.
func testRetainEveryDestination(b *bench) {
	b.needFanOut()
	r, e := b.retention(), event("a")
	wantNeeded := func() {
		b.until("the event is counted as needed", func() bool { return r.expect(allFinished).needed == 1 })
	}
	b.put(e)
	wantNeeded()
	b.to(mainDest, both(true)...).drain(1, nil)
	wantNeeded()
	m := b.to("second", both(true)...)
	m.settle(m.hand(), failed(1, true))
	wantNeeded()
	m.discard(e)
	want := map[string]store.State{mainDest: store.Published, "second": store.Discarded}
	if got := r.expect(allFinished, e).events[e.ID].States; !maps.Equal(got, want) {
		b.t.Errorf("states are %v, want %v", got, want)
	}
	r.expect(periods(store.Periods{Published: instant, Discarded: forever}))
	r.expect(periods(store.Periods{Published: forever, Discarded: instant}))
}

// A destination that is added after the listing receives the listed events.
func testRetainNewDestination(b *bench) {
	b.needFanOut()
	r := b.retention()
	e := b.owner().publishNew(event("a"))
	rows, payloads := r.expect(allFinished, e...).segments[0], r.expect(allPayloads, e...).segments[0]
	m := b.to("second", both(true)...)
	for _, err := range []error{r.Drop(b.ctx, rows, noRecord), r.ErasePayloads(b.ctx, payloads, noRecord)} {
		if !errors.Is(err, store.ErrSegmentChanged) {
			b.t.Fatalf("got %v, want ErrSegmentChanged", err)
		}
	}
	wantIDs(b.t, "the new destination", m.drain(1, nil), e...)
}

// A later destination omits erased events, both in new pages and behind a blocked
// key. It still receives an event that never had a payload.
func testRetainErasedNotDelivered(b *bench) {
	b.needFanOut()
	r, e := b.retention(), events("a", "a", "a", "b", "b", "")
	e[0].Payload, e[2].Payload = nil, nil
	erased := slices.Concat(e[1:2], e[3:])
	b.owner().publishNew(e...)
	r.remove(allPayloads, erased...)
	b.ledger.GivenUp("second", idsOf(erased)...)
	m := b.to("second", both(true)...)
	m.params.MaxRecords = 1
	m.settle(m.hand(), waiting(1, 0))
	wantIDs(b.t, "the new destination", m.drain(2, nil), e[0], e[2])
	m.idle()
	r.remove(allFinished, e...)
}

// Excluded events expire, and trimming keeps the start position that defines them.
func testRetainExcluded(b *bench) {
	r, h := b.retention(), b.startLate()
	all := slices.Concat(h[store.Excluded], h[store.Published], h[store.Discarded])
	b.to(mainDest, both(false)...).drain(len(all), nil)
	r.expect(allFinished, all...)
	if trimmer, ok := b.Store.(store.SQLStore); ok {
		if n, err := trimmer.Trim(b.ctx, forever, 100); n != 0 || err != nil {
			b.t.Errorf("trimmed %d recent rows: %v", n, err)
		}
		for _, most := range []int{1, 100} {
			b.until("the journal is trimmed", func() bool {
				n, err := trimmer.Trim(b.ctx, instant, most)
				if err != nil || n > int64(most) {
					b.t.Fatalf("trimmed %d rows with a limit of %d: %v", n, most, err)
				}
				return n > 0
			})
		}
	}
	got := r.remove(allFinished, all...)
	for want, events := range h {
		for _, e := range events {
			if state := got.events[e.ID].States["second"]; state != want {
				b.t.Errorf("event %s is %v, want %v", e.ID, state, want)
			}
		}
	}
}

// A rebase does not change which events are finished.
func testRetainRebase(b *bench) {
	r, rb, m := b.retention(), b.rebaser(), b.owner()
	e := b.sorts(m)
	if err := m.s.Leave(b.ctx); err != nil {
		b.t.Fatal(err)
	}
	b.until("the outbox is rebased", func() bool { _, err := rb.Rebase(b.ctx, false); return err == nil })
	r.remove(allFinished, e[0])
}
