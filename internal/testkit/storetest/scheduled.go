package storetest

import (
	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var scheduledTests = []test{
	{"RetryAndSkip", testRetryAndSkipScheduled},
	{"Apply", testApplyScheduled},
	{"BehindFailed", testScheduledBehindFailed},
	{"Unread", testSkipUnreadScheduled},
}

// putScheduled enqueues one event for each key that does not become due.
func (b *bench) putScheduled(keys ...string) []outrider.Event {
	b.t.Helper()
	if !b.harness.ChangesScheduled {
		b.t.Skip("no ChangesScheduled")
	}
	e := events(keys...)
	for i := range e {
		e[i].Delay = forever
	}
	b.put(e...)
	return e
}

func scheduledTarget(e outrider.Event) store.Target { return store.Target{ID: e.ID, Scheduled: true} }

func (b *bench) wantStates(state store.State, events ...outrider.Event) {
	b.t.Helper()
	for _, e := range events {
		for _, x := range b.standing(e.ID) {
			if x.State != state {
				b.t.Errorf("an event of key %q is %v, want %v", e.Key, x.State, state)
			}
		}
	}
}

// The changes outlive the owner, and affect no other event of the key.
func testRetryAndSkipScheduled(b *bench) {
	op, m := b.operator(), b.mortalOwner()
	e := b.putScheduled("a", "a", "a")
	m.idle()
	b.operate("skip", func() (int, error) { return op.Skip(b.ctx, scheduledTarget(e[0])) }, 1)
	b.operate("retry", func() (int, error) { return op.Retry(b.ctx, scheduledTarget(e[1])) }, 1)
	b.ledger.GivenUp(mainDest, e[0].ID, e[2].ID)
	wantIDs(b.t, "made due", m.drain(1, nil), e[1])
	m.idle()
	m.die()
	m = b.joinMortal().takeAll()
	next := event("a")
	b.put(next)
	wantIDs(b.t, "afterward", m.drain(1, nil), next)
	m.idle()
	b.wantStates(store.Discarded, e[0])
	b.wantStates(store.Published, e[1])
	b.wantStates(store.Scheduled, e[2])
}

// A discarded event can be restored and sent.
func testApplyScheduled(b *bench) {
	m := b.owner()
	e := b.putScheduled("a", "b", "")
	m.idle()
	action := func(a store.Action, e ...outrider.Event) store.ApplyParams {
		p := m.action(a, e...)
		p.Scheduled = true
		return p
	}
	b.apply(m.action(store.Discard, e...))
	b.apply(action(store.Discard, e[0]), e[0])
	b.apply(action(store.Redrive, e...), e[1], e[2])
	m.drain(2, nil)
	m.idle()
	b.wantStates(store.Published, e[1], e[2])
	b.wantStates(store.Discarded, e[0])
	b.apply(m.action(store.Restore, e[0]), e[0])
	b.apply(m.action(store.Redrive, e[0]), e[0])
	wantIDs(b.t, "restored", m.drain(1, nil), e[0])
}

// A scheduled event that is made due waits for the event that blocks its key. Skipping one leaves the key blocked.
func testScheduledBehindFailed(b *bench) {
	op, m := b.operator(), b.owner()
	e, head := b.putScheduled("a", "a"), event("a")
	m.idle()
	b.put(head)
	m.drain(1, func(outrider.Record) store.Outcome { return failed(1, false) })
	b.operate("skip", func() (int, error) { return op.Skip(b.ctx, scheduledTarget(e[0])) }, 1)
	b.operate("retry", func() (int, error) { return op.Retry(b.ctx, scheduledTarget(e[1])) }, 1)
	m.idle()
	b.operate("skip of the head", func() (int, error) { return op.Skip(b.ctx, store.Target{ID: head.ID}) }, 1)
	b.ledger.GivenUp(mainDest, e[0].ID, head.ID)
	wantIDs(b.t, "unblocked", m.drain(1, nil), e[1])
	m.idle()
}

// A store can leave an event unchanged that no relay has read, but the count must report that.
func testSkipUnreadScheduled(b *bench) {
	op, m := b.operator(), b.owner()
	e := b.putScheduled("a")[0]
	n, err := op.Skip(b.ctx, scheduledTarget(e))
	if err != nil {
		b.t.Fatal(err)
	}
	m.idle()
	b.wantStates(map[int]store.State{0: store.Scheduled, 1: store.Discarded}[n], e)
	b.ledger.GivenUp(mainDest, e.ID)
}
