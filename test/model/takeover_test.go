package model

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/store"
)

// A relay that releases a lease after a takeover changes nothing. In particular, an event that an
// operator has skipped in the meantime must not block its key again in the model.
func TestReleaseAfterTakeover(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) maker{
		"Memory":      func(*testing.T) maker { return inMemory(memstore.Config{}, nil) },
		"MariaDB":     func(t *testing.T) maker { return onMySQL(t, testdb.MariaDB(t)) },
		"MySQLStream": func(t *testing.T) maker { return newMySQLStream(t, testdb.MySQL(t)).next },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t)(t)
			// MakeFuzz runs the steps once. The input only supplies the draws of newMachine.
			rapid.MakeFuzz(func(rt *rapid.T) {
				m := newMachine(t, rt, s)
				defer m.end()
				releaseAfterTakeover(m)
			})(t, make([]byte, 64))
		})
	}
}

func releaseAfterTakeover(m *machine) {
	const first, second = "00000000-0000-7000-8000-000000000001", "00000000-0000-7000-8000-000000000002"
	x := m.newTx()
	for _, id := range []string{first, second} {
		x.add(m, outrider.Event{ID: id, AggregateType: "order", AggregateID: "42", Type: "Happened", Key: "f", Payload: []byte(`{}`)})
	}
	m.finish(x, true)

	// The first owner lets the key continue after a failure, but loses the lease before it settles.
	stale := m.relays[0].holdings[0]
	m.failNext(stale, first, store.Outcome{State: store.Failed, Free: true})
	m.let(2 * ttl)
	successor := m.join()
	m.takeAll(successor, "main")

	// The event fails again and blocks its key, until the operator skips it.
	h := successor.holdings[0]
	c := &commit{p: store.CommitParams{Lease: h.lease}}
	m.failNext(h, first, store.Outcome{State: store.Failed}).settle(m.t, c)
	m.try(h, c, false)
	m.skipOf(m.Store.(store.Operator), "main", first)

	m.losing = true
	m.lose(stale.r.s)
	m.releaseOf(stale, 0)

	for _, kind := range []store.Kind{store.Fresh, store.Due} {
		m.round(h, store.ClaimParams{Kind: kind, MaxRecords: 1, MaxBytes: 1 << 20})
	}
	m.checkEnd("main")
}

// failNext claims, starts and sends the next event, which must be id. It does not settle the claim.
func (m *machine) failNext(h *holding, id string, o store.Outcome) *work {
	m.t.Helper()
	p := store.ClaimParams{Kind: store.Fresh, MaxRecords: 1, MaxBytes: 1 << 20}
	w := m.claimOf(h, p)
	if w == nil { // a store can return a recovered event in either kind of claim
		p.Kind = store.Due
		w = m.claimOf(h, p)
	}
	if w == nil || w.claim.Records[0].ID != id {
		m.fatalf("claimed %v, want event %s", w, short(id))
	}
	c := &commit{p: store.CommitParams{Lease: h.lease}}
	c.add(w)
	m.try(h, c, false)
	o.Attempts, o.Class, o.Message = 2, "invalid", "never"
	m.sendOf(w, 1, func(outrider.Record) sent { return sent{Outcome: o} })
	return w
}
