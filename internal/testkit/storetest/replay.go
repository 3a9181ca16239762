package storetest

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// A replay survives a crash, and has no sequence that would make a consumer drop it.
func testReplay(b *bench) {
	m := b.mortalOwner()
	e := m.publishNew(events("a", "a", "")...)
	b.apply(m.action(store.Replay, e...), e...)
	m.die()
	m = b.owner()
	for _, r := range ofKey(m.drain(len(e), nil), "a") {
		if !r.Sequence.IsZero() {
			b.t.Errorf("replayed with the sequence %v", r.Sequence)
		}
	}
	m.idle()
	b.wantScan(inStates("", store.Published), e...)
}

// In a stream, a replay neither waits for its key, nor blocks or unblocks it.
func testReplayBlockedKey(b *bench) {
	b.needFanOut()
	m, e := b.owner(), events("a", "a", "a")
	m.publishNew(e[0])
	b.put(e[1:]...)
	m.settle(m.hand(), failed(1, false), pending)
	b.apply(m.action(store.Replay, e...), e[0])
	wantIDs(b.t, "the replay", m.drain(1, func(outrider.Record) store.Outcome { return failed(1, false) }), e[0])
	m.idle()
	b.wantScan(store.ScanParams{Key: "a", States: []store.State{store.Failed}}, e[:2]...)
	b.apply(m.action(store.Redrive, e[1]), e[1])
	wantIDs(b.t, "the key", m.drain(2, nil), e[1:]...)
}

func testReplayExcluded(b *bench) {
	h := b.startLate()
	m := b.to("second", both(false)...)
	for _, e := range slices.Backward(h[store.Excluded]) {
		b.apply(m.action(store.Replay, e), e)
		wantIDs(b.t, "the replay", m.drain(1, nil), e)
		h[store.Excluded], h[store.Published] = h[store.Excluded][:len(h[store.Excluded])-1], append(h[store.Published], e)
		b.wantHistory(h)
	}
}

// A rebase can put a finished event in front of its lease. It is still replayed once.
func testReplayAfterRebase(b *bench) {
	rebaser, h := b.rebaser(), b.startLate()
	b.until("the outbox is rebased", func() bool { _, err := rebaser.Rebase(b.ctx, false); return err == nil })
	m, e := b.to("second", both(false)...), slices.Concat(h[store.Excluded], h[store.Published])
	b.apply(m.action(store.Replay, e...), e...)
	m.drain(len(e), nil)
	m.idle()
	b.wantHistory(history{store.Published: e})
}

func testReplayBeforeDrop(b *bench) {
	r, m := b.retention(), b.owner()
	e := m.publishNew(event("a"))
	segment := r.expect(allFinished, e...).segments[0]
	b.apply(m.action(store.Replay, e...), e...)
	if err := r.Drop(b.ctx, segment, noRecord); !errors.Is(err, store.ErrSegmentChanged) {
		b.t.Errorf("drop of a replayed event: %v", err)
	}
	wantIDs(b.t, "the replay", m.drain(1, nil), e...)
}

// A replay that starts while its event is being dropped changes nothing.
func testReplayDuringDrop(b *bench) {
	applier, r, m := optional[store.SQLStore](b), b.retention(), b.owner()
	e := m.publishNew(event("a"))
	p, done := m.action(store.Replay, e...), make(chan struct{})
	replay := sync.OnceFunc(func() {
		defer close(done)
		if changed, err := applier.Apply(b.ctx, p, nil); len(changed) > 0 || err != nil && !errors.Is(err, errors.ErrUnsupported) {
			b.t.Errorf("replay of a dropped event: %v, %v", changed, err)
		}
	})
	err := r.Drop(b.ctx, r.expect(allFinished, e...).segments[0], func(context.Context, outrider.Execer) error {
		go replay()
		select {
		case <-done:
		case <-time.After(b.harness.Short): // the replay is waiting for this transaction
		}
		return nil
	})
	if err != nil {
		b.t.Error(err)
	}
	replay()
	b.wantScan(store.ScanParams{})
}

// reinsert reinserts an event, and checks whether it got a row.
func (m *member) reinsert(e store.Retained, overrides map[string]store.Override, want bool) {
	m.t.Helper()
	b := m.b
	rows, err := optional[store.SQLStore](b).Reinsert(b.ctx, m.lease.Destination, []store.Retained{e}, overrides, nil)
	if errors.Is(err, errors.ErrUnsupported) {
		b.t.Skip(err)
	}
	if err != nil || len(rows) != 1 || (rows[0] != "") != want {
		b.t.Fatalf("reinsert: %q, %v; want a row: %v", rows, err, want)
	}
	if want {
		b.ledger.Retried(m.lease.Destination, e.Record.ID)
	}
}

func testReinsert(b *bench) {
	b.needOps()
	r, m, e := b.retention(), b.owner(), event("a")
	e.Headers = map[string]string{"tenant": "acme"}
	b.put(e)
	first := m.drain(1, nil)[0]
	m.reinsert(r.expect(allFinished, e).events[e.ID], nil, false)
	archived := r.remove(allFinished, e).events[e.ID]
	m.reinsert(archived, map[string]store.Override{archived.Record.Row: {Target: "other"}}, true)
	m.reinsert(archived, nil, false)
	got := m.drain(1, nil)[0]
	got.AvailableAt = first.AvailableAt
	if !reflect.DeepEqual(got.Event, first.Event) || !got.CreatedAt.Equal(first.CreatedAt) || got.Target != "other" {
		b.t.Errorf("got %+v, want %+v for the target other", got, first)
	}
	m.idle()
	r.remove(allFinished, e)
}

// Other destinations skip a reinserted event, also when a blocked key catches up.
func testReinsertOneDestination(b *bench) {
	b.needFanOut()
	m, e := b.owner(), events("a", "a", "a")
	archived := b.retention().remove(allFinished, m.publishNew(e[0])...).events[e[0].ID]
	second := b.to("second", both(true)...)
	b.ledger.GivenUp("second", e[0].ID)
	m.publishNew(e[1])
	second.settle(second.hand(), waiting(1, 0))
	m.reinsert(archived, nil, true)
	b.put(e[2])
	m.drain(2, nil)
	wantIDs(b.t, "the other destination", second.drain(2, nil), e[1:]...)
	b.wantScan(inStates("second"), e[1:]...)
	second.reinsert(archived, nil, true)
	wantIDs(b.t, "its own copy", second.drain(1, nil), e[0])
	second.idle()
	m.idle()
}

// A reinserted event has no state for another destination, which may have received its original.
func testReinsertHidden(b *bench) {
	b.needFanOut()
	m, e := b.owner(), event("a")
	archived := b.retention().remove(allFinished, m.publishNew(e)...).events[e.ID]
	m.reinsert(archived, nil, true)
	m.drain(1, nil)
	m.idle()
	b.ledger.GivenUp("second", e.ID)
	b.to("second", both(false)...).idle()
	status, err := b.inspector().Status(b.ctx)
	if err != nil || slices.ContainsFunc(status.Destinations, func(d store.DestinationStatus) bool { return d.Excluded.N > 0 }) {
		b.t.Errorf("status: %+v, %v; want no excluded event", status.Destinations, err)
	}
	states := b.retention().remove(allFinished, e).events[e.ID].States
	if want := map[string]store.State{m.lease.Destination: store.Published}; !maps.Equal(states, want) {
		b.t.Errorf("archived states: %v, want %v", states, want)
	}
}
