package storetest

import (
	"context"
	"math/rand/v2"
	"os"
	"strconv"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// testWalk is one relay after another with small claims and few keys, at random and all in
// one goroutine: events are written at once in lots that take many claims, some fail, and the
// lease changes hands in the middle, given back or after a death. What one knows and has not
// written down is lost to the next, and shows as events that nobody is given.
//
// OUTRIDER_WALKS is how many walks there are. Their seeds begin at OUTRIDER_WALK_SEED; one is enough to
// find much. The second half is of several relays at once, who leave the leases in pieces.
func testWalk(b *bench) {
	walks := 1
	if n, err := strconv.Atoi(os.Getenv("OUTRIDER_WALKS")); err == nil {
		walks = n
	}
	first, _ := strconv.Atoi(os.Getenv("OUTRIDER_WALK_SEED")) // 0 if it is not set
	b.ctx = context.WithoutCancel(b.ctx)                      // many take longer than a test may
	for seed := range walks {
		rnd := rand.New(rand.NewPCG(5, uint64(first+seed)))
		if seed < (walks+1)/2 {
			b.walk(rnd)
		} else {
			(&moves{fate: fate{b: b, rnd: rnd}}).run()
		}
		if b.t.Failed() || b.ledger.Err() != nil {
			b.t.Logf("in walk %d", seed)
			return
		}
	}
}

// walker is the relay of a walk, and the operator beside it.
type walker struct {
	pipeline
	fate fate
}

func (b *bench) walk(rnd *rand.Rand) {
	w := &walker{fate: fate{b: b, rnd: rnd}}
	w.rnd = rnd
	w.pipeline.decide = w.fate.outcome
	w.follow(b.mortalOwner())
	for range 1500 {
		switch n := rnd.IntN(200); {
		case n < 16:
			b.put(w.fate.lot()...)
		case n < 22:
			if _, err := w.s.Release(b.ctx, w.lease, 0); err != nil {
				b.t.Fatal(err)
			}
			w.follow(w.takeAll())
		case n < 24 && b.caps.LiveTakeOver:
			w.die()
			w.follow(b.heir())
		case n < 30:
			w.fate.operate()
		default:
			w.step()
		}
		if b.ledger.Err() != nil {
			return
		}
	}
	b.until("everything is delivered", func() bool {
		w.fate.operate()
		for n := 0; n < 1000 && w.step(); n++ {
		}
		return b.ledger.Err() != nil || len(b.ledger.Missing(mainDest)) == 0
	})
	w.settleAll()
	if err := w.s.Leave(b.ctx); err != nil {
		b.t.Fatal(err)
	}
}

// follow has a member take the place of the one before.
func (w *walker) follow(m *member) {
	w.member, w.fresh, w.due, w.slow, w.stops = m, nil, nil, nil, map[*store.Claim]map[string]bool{}
	w.most, w.params.KeyShare = []int{1, 3, 3, 10}[w.rnd.IntN(4)], []int{0, 1, 1, 4}[w.rnd.IntN(4)]
}

// fate writes events, and decides what becomes of them and about those that have failed.
type fate struct {
	b      *bench
	rnd    *rand.Rand
	failed []string // ids of events that somebody has to decide about
}

// lot is what an application writes at once.
func (f *fate) lot() []outrider.Event {
	out := make([]outrider.Event, 1+f.rnd.IntN(14))
	for i := range out {
		out[i] = event("k" + strconv.Itoa(f.rnd.IntN(12)))
	}
	return out
}

// outcome is what becomes of a record that is sent.
func (f *fate) outcome(r outrider.Record) store.Outcome {
	_, operated := f.b.Store.(store.Operator)
	switch n := f.rnd.IntN(60); {
	case n < 4:
		return waiting(1, 0)
	case n < 6:
		return inHand
	case n < 7:
		return failed(1, true)
	case n < 9 && operated:
		f.failed = append(f.failed, r.ID)
		return failed(1, false)
	}
	return published
}

// operate decides about the event that failed first, if that is so still: its claim may have
// been in hand at a death, and it is sent again.
func (f *fate) operate() {
	if len(f.failed) == 0 {
		return
	}
	id := f.failed[0]
	f.failed = f.failed[1:]
	act, done := f.b.operator().Retry, f.b.ledger.Retried
	if f.rnd.IntN(3) == 0 {
		act, done = f.b.operator().Skip, f.b.ledger.GivenUp
	}
	n, err := act(f.b.ctx, store.Target{ID: id})
	if err != nil {
		f.b.t.Fatal(err)
	}
	if n > 0 {
		done(mainDest, id)
	}
}
