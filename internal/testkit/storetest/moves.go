package storetest

import (
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// moves is a walk with a few relays, whose leases are given back whole or in part, joined with
// others, or taken over after a death, in the middle of anything.
type moves struct {
	fate
	relays []*mover
	open   []*tx // transactions of applications
}

// mover is a relay with its leases.
type mover struct {
	*member
	leases []*pipeline
}

func (w *moves) run() {
	w.acquire(w.join(), 64)
	for n := 0; n < 1500 && w.b.ledger.Err() == nil; n++ {
		w.step()
	}
	w.finish()
}

// step does one thing.
func (w *moves) step() {
	b := w.b
	r := w.relays[w.rnd.IntN(len(w.relays))]
	if len(r.leases) == 0 {
		w.acquire(r, 1+w.rnd.IntN(64))
	}
	var p *pipeline
	if n := len(r.leases); n > 0 {
		p = r.leases[w.rnd.IntN(n)]
	}
	switch n := w.rnd.IntN(200); {
	case n < 12:
		b.put(w.lot()...)
	case n < 16 && len(w.open) < 3 && !b.harness.OneWriter:
		x := b.begin()
		x.add(w.lot()...)
		w.open = append(w.open, x)
	case n < 22 && len(w.open) > 0:
		end := w.open[0].commit
		if w.rnd.IntN(4) == 0 {
			end = w.open[0].rollback
		}
		end()
		w.open = w.open[1:]
	case n < 25:
		w.operate()
	case n < 28 && len(w.relays) < 3:
		w.acquire(w.join(), 1+w.rnd.IntN(64))
	case n < 32:
		w.acquire(r, 1+w.rnd.IntN(64))
	case p == nil:
	case n < 36: // in the middle of anything
		if _, err := r.s.Release(b.ctx, p.lease, 0); err != nil {
			b.t.Fatal(err)
		}
		r.leases = slices.DeleteFunc(r.leases, func(x *pipeline) bool { return x == p })
	case n < 38:
		r.giveSome(b, p, store.LaneSet(w.rnd.Uint64()))
	case n < 42:
		r.joinLeases(b)
	case n < 44 && b.caps.LiveTakeOver:
		r.die()
		if w.relays = slices.DeleteFunc(w.relays, func(x *mover) bool { return x == r }); len(w.relays) == 0 {
			w.join()
		}
	default:
		p.step()
	}
}

// finish has one relay deliver what is left.
func (w *moves) finish() {
	b := w.b
	for _, x := range w.open {
		x.commit()
	}
	r := w.relays[0]
	for _, x := range w.relays[1:] {
		if err := x.s.Leave(b.ctx); err != nil {
			b.t.Fatal(err)
		}
	}
	b.until("everything is delivered", func() bool {
		w.acquire(r, 64)
		w.operate()
		for _, p := range r.leases {
			for n := 0; n < 1000 && p.step(); n++ {
			}
		}
		return b.ledger.Err() != nil || len(b.ledger.Missing(mainDest)) == 0
	})
	for _, p := range r.leases {
		p.settleAll()
	}
	if err := r.s.Leave(b.ctx); err != nil {
		b.t.Fatal(err)
	}
}

func (w *moves) join() *mover {
	r := &mover{member: w.b.join()}
	w.relays = append(w.relays, r)
	return r
}

func (w *moves) acquire(r *mover, lanes int) {
	for _, l := range r.member.acquire(lanes) {
		m := *r.member
		m.lease, m.params.KeyShare = l, []int{0, 1, 1, 4}[w.rnd.IntN(4)]
		r.leases = append(r.leases, &pipeline{member: &m, rnd: w.rnd, most: []int{1, 3, 3, 10}[w.rnd.IntN(4)], stops: map[*store.Claim]map[string]bool{}, decide: w.outcome})
	}
}

// giveSome gives back all but some lanes of a lease.
func (r *mover) giveSome(b *bench, p *pipeline, keep store.LaneSet) {
	p.settleAll()
	left, err := r.s.Release(b.ctx, p.lease, keep)
	if err != nil {
		b.t.Fatal(err)
	}
	if p.lease = left; left.Lanes == 0 {
		r.leases = slices.DeleteFunc(r.leases, func(x *pipeline) bool { return x == p })
	}
}

// joinLeases makes one of two, if they stand where they can be.
func (r *mover) joinLeases(b *bench) {
	m, ok := r.s.(store.Merger)
	if !ok || len(r.leases) < 2 {
		return
	}
	x, y := r.leases[0], r.leases[1]
	x.settleAll()
	y.settleAll()
	joined, ok, err := m.Merge(b.ctx, x.lease, y.lease)
	if err != nil {
		b.t.Fatal(err)
	}
	if ok {
		x.lease = joined
		r.leases = slices.Delete(r.leases, 1, 2)
	}
}
