package relay

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// retireClaim disposes of a claim that was settled or forgotten.
func (w *worker) retireClaim(cl *activeClaim) {
	w.claims.remove(cl)
	w.releaseClaim(cl)
	if !w.called(cl) {
		w.claims.recycle(cl)
	}
}

// hold says that a key goes no further: what is later in order, of claims that
// were asked for up to a certain one, goes back. Claims that are asked for
// later do not contain the key, unless the store has freed it.
type hold struct {
	seq  int64 // the earliest record that holds: its claim
	pos  int   // and its place there
	head int64 // the claim whose settlement tells the store
	till int64 // last claim concerned; forever: the store does not know yet
	slow bool  // it is set aside, and has not failed
	prev *hold // an earlier one of which claims are still in hand
}

const forever = int64(1)<<62 - 1

// later reports whether a place is behind the one that holds.
func (h *hold) later(seq int64, pos int) bool {
	return seq <= h.till && (seq > h.seq || seq == h.seq && pos > h.pos)
}

// park says that a key's message has failed and may be sent again in hand: as
// long as others of the key are in the sink's hands nothing of it is sent,
// because what the sink stops would else be overtaken.
//
// It is also said of a key whose message is slow while other keys go on.
type park struct {
	failed bool
	seq    int64 // the earliest that failed
	pos    int
	out    int
	since  time.Duration
}

func (p *park) later(seq int64, pos int) bool {
	return p.failed && (seq > p.seq || seq == p.seq && pos > p.pos)
}

// outside reports whether a record has no place in its key's order, as the store
// says by leaving it without a Sequence. The store holds nothing back for it, so
// neither does the relay: what it gave back would be overtaken by what the store
// hands out meanwhile.
func (w *worker) outside(k *activeClaim, i int) bool {
	return k.claim.Kind == store.Due && w.relay.sequences && k.record(i).Sequence.IsZero()
}

// isHeld reports whether a record goes back.
func (w *worker) isHeld(k *activeClaim, i int) bool { return w.heldBy(k, i) != nil }

// heldBy is what holds a record back, nil for nothing.
func (w *worker) heldBy(k *activeClaim, i int) *hold {
	if len(w.held) == 0 || w.outside(k, i) {
		return nil
	}
	for h := w.held[k.record(i).Key]; h != nil; h = h.prev {
		if h.later(k.seq, i) {
			return h
		}
	}
	return nil
}

// holdKey stops a record's key behind it, if it has a place in its order.
func (w *worker) holdKey(k *activeClaim, i int) {
	key := k.record(i).Key
	if key == "" || w.outside(k, i) {
		return
	}
	w.unswept = true
	h := w.held[key]
	switch {
	case h == nil || h.till != forever:
		w.held[key] = &hold{seq: k.seq, pos: i, head: k.seq, till: forever, prev: h}
	case k.seq < h.seq || k.seq == h.seq && i < h.pos:
		h.seq, h.pos, h.head, h.slow = k.seq, i, k.seq, false
	}
}

// parkKey keeps a record's key from being sent until the sink has let go of it.
func (w *worker) parkKey(k *activeClaim, i int) {
	key := k.record(i).Key
	if key == "" {
		return
	}
	p := w.parked[key]
	if p == nil {
		p = &park{since: w.relay.now()}
		w.parked[key] = p
	}
	if !p.failed || k.seq < p.seq || k.seq == p.seq && i < p.pos {
		p.failed, p.seq, p.pos = true, k.seq, i
	}
}

// sweep applies new holds to what is in hand, so that each settlement obeys
// the rule that everything behind a key's first unfinished record is Pending.
// It also covers what was decided without sending while an earlier message of
// the key was still on its way.
func (w *worker) sweep() {
	if !w.unswept {
		return
	}
	w.unswept = false
	for _, k := range w.claims.all() {
		if k.stage >= stageSettling {
			continue
		}
		for i := range k.state {
			if k.state[i] != recUnsent && k.state[i] != recResolved || !w.isHeld(k, i) {
				continue
			}
			k.returnToStore(i)
		}
	}
}

// recount finds parked keys that the sink has let go of.
func (w *worker) recount() {
	if len(w.parked) == 0 {
		return
	}
	for _, p := range w.parked {
		p.out = 0
	}
	for _, c := range w.calls { // also of claims that have been settled without them
		if c.collected == len(c.msgs) {
			continue
		}
		for j, i := range c.indexes {
			if c.slots[j].Load() != c.slot(slotCollected) {
				if p := w.parked[c.claim.record(int(i)).Key]; p != nil {
					p.out++
				}
			}
		}
	}
	for key, p := range w.parked {
		if p.out == 0 {
			delete(w.parked, key)
		}
	}
}

// release forgets holds that concern no claim any more.
func (w *worker) release() {
	if len(w.held) == 0 {
		return
	}
	oldest := min(forever, w.claims.oldestSeq())
	if w.fetches.busy() {
		oldest = min(oldest, w.fetches.current.seq)
	}
	for key, h := range w.held {
		if h = h.without(oldest); h == nil {
			delete(w.held, key)
		} else {
			w.held[key] = h
		}
	}
}

// without is the chain without the holds that concern no claim from oldest on.
func (h *hold) without(oldest int64) *hold {
	if h == nil {
		return nil
	}
	h.prev = h.prev.without(oldest)
	if h.till < oldest {
		return h.prev
	}
	return h
}
