package storetest

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

var applyTests = []test{
	{"States", testApplyStates},
	{"Rollback", testApplyRollback},
	{"Restore", testApplyRestore},
	{"Override", testApplyOverride},
	{"Replay", testReplay},
	{"ReplayBlockedKey", testReplayBlockedKey},
	{"ReplayExcluded", testReplayExcluded},
	{"ReplayAfterRebase", testReplayAfterRebase},
	{"Erased", testApplyErased},
	{"BeforeDrop", testReplayBeforeDrop},
	{"DuringDrop", testReplayDuringDrop},
	{"Reinsert", testReinsert},
	{"ReinsertOneDestination", testReinsertOneDestination},
	{"ReinsertHidden", testReinsertHidden},
}

// action returns the parameters of an action in the member's destination.
func (m *member) action(a store.Action, e ...outrider.Event) store.ApplyParams {
	m.t.Helper()
	return store.ApplyParams{Action: a, Destination: m.lease.Destination, Rows: m.b.rowsOf(e...)}
}

// apply checks that an action changes and records exactly the given events.
func (b *bench) apply(p store.ApplyParams, want ...outrider.Event) {
	b.t.Helper()
	rows, recorded := b.rowsOf(want...), []string{"not called"}
	changed, err := optional[store.SQLStore](b).Apply(b.ctx, p, func(_ context.Context, _ outrider.Execer, changed []string) error {
		recorded = slices.Clone(changed)
		return nil
	})
	if errors.Is(err, errors.ErrUnsupported) {
		b.t.Skip(err)
	}
	slices.Sort(rows)
	if err != nil || !slices.Equal(recorded, changed) || !slices.Equal(slices.Sorted(slices.Values(changed)), rows) {
		b.t.Fatalf("action %d changed %v and recorded %v, want %v: %v", p.Action, changed, recorded, rows, err)
	}
	switch p.Action {
	case store.Discard:
		b.ledger.GivenUp(p.Destination, idsOf(want)...)
	case store.Redrive, store.Replay:
		b.ledger.Retried(p.Destination, idsOf(want)...)
	}
}

func (b *bench) needOps() {
	if b.MigrateOps == nil {
		b.t.Skip("no MigrateOps")
	}
	b.MigrateOps(b.t)
}

// Each action changes only the events in the states that it accepts.
func testApplyStates(b *bench) {
	m := b.owner()
	e := b.sorts(m)
	b.apply(m.action(store.Discard, e...), e[3])
	b.apply(m.action(store.Redrive, e...))
	b.apply(m.action(store.Restore, e...), e[3])
	b.apply(m.action(store.Redrive, e...), e[3])
	b.apply(m.action(store.Replay, e...), e[0])
	b.apply(m.action(store.Replay, e...))
	named := m.action(store.Discard, e[1], e[6])
	named.Named = true
	b.apply(named, e[1])
}

func testApplyRollback(b *bench) {
	applier, m := optional[store.SQLStore](b), b.owner()
	e, refused := b.sorts(m), errors.New("refused")
	changed, err := applier.Apply(b.ctx, m.action(store.Redrive, e...), func(context.Context, outrider.Execer, []string) error { return refused })
	if !errors.Is(err, refused) || len(changed) > 0 {
		b.t.Errorf("a failed record: %v, %v", changed, err)
	}
	for name, p := range map[string]store.ApplyParams{
		"no action":     m.action(0, e...),
		"too many rows": {Action: store.Redrive, Destination: mainDest, Rows: make([]string, store.MaxRows+1)},
	} {
		if _, err := applier.Apply(b.ctx, p, nil); err == nil {
			b.t.Errorf("%s: no error", name)
		}
	}
	b.wantScan(inStates("", store.Failed), e[3])
}

// A restored event does not block its key, and can be redriven.
func testApplyRestore(b *bench) {
	m, e := b.owner(), events("a", "a")
	b.put(e...)
	m.settle(m.hand(), failed(3, false), pending)
	b.apply(m.action(store.Discard, e...), e[0])
	b.apply(m.action(store.Restore, e...), e[0])
	wantIDs(b.t, "the successor", m.drain(1, nil), e[1])
	b.apply(m.action(store.Redrive, e...), e[0])
	if got := m.drain(1, nil)[0]; got.ID != e[0].ID || got.Attempts != 0 {
		b.t.Errorf("redriven: %+v", got)
	}
	m.idle()
}

// An override applies to every attempt, and leaves the row and other events unchanged.
func testApplyOverride(b *bench) {
	m, e := b.owner(), events("a", "a")
	e[0].Payload = largePayload()
	b.put(e...)
	m.settle(m.hand(), failed(1, false), pending)
	b.needOps()
	p, o := m.action(store.Redrive, e...), store.Override{Payload: []byte(`{}`), Target: "other", Headers: map[string]string{"edited": "yes"}}
	p.Overrides = map[string]store.Override{p.Rows[0]: o, p.Rows[1]: o}
	b.apply(p, e[0])
	m.drain(2, func(r outrider.Record) store.Outcome {
		want := r.ID == e[0].ID
		if bytes.Equal(r.Payload, o.Payload) != want || (r.Target == o.Target) != want || (r.Headers["edited"] == "yes") != want {
			b.t.Errorf("event %s: %d bytes to %q with %v; want overridden: %v", r.ID, len(r.Payload), r.Target, r.Headers, want)
		}
		if r.Attempts == 0 {
			return waiting(1, 0)
		}
		return published
	})
	if bytes.Equal(b.scan(store.ScanParams{Content: store.WithPayload})[0].Record.Payload, o.Payload) {
		b.t.Error("the original payload was replaced")
	}
	b.retention().remove(allFinished, e...)
}

// An erased event is never made deliverable.
func testApplyErased(b *bench) {
	m := b.owner()
	e := append(m.publishNew(event("a")), event("b"))
	b.put(e[1])
	m.settle(m.hand(), failed(1, false))
	m.discard(e[1])
	m.idle()
	b.retention().remove(allPayloads, e...)
	b.apply(m.action(store.Replay, e...))
	b.apply(m.action(store.Restore, e...))
	m.idle()
}
