package relay

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// recState is where a record of a claim in hand stands.
type recordState uint8

const (
	recUnsent           recordState = iota // to be sent
	recInFlight                            // in the sink's hands
	recResolved                            // its outcome stands
	recReturned                            // not sent, goes back behind the one that holds its key
	recDetached                            // in the sink's hands, and settled as InHand
	recReturnedInFlight                    // in the sink's hands, and settled as Pending: too late
)

// stage is where a claim stands with the store.
type claimStage uint8

const (
	stageFetched  claimStage = iota // Claim has returned it
	stageStarting                   // a Commit that starts it is under way
	stageStarted                    // it may be sent
	stageSettling                   // a Commit with its first settlement is under way
	stageSettled                    // only records set aside are in hand
)

// tries are attempts at a record that failed and counted.
type attemptCost struct {
	count int
	took  time.Duration
}

// work is a claim and all that is known of it. Its worker owns it.
type activeClaim struct {
	claim *store.Claim
	seq   int64 // grows in the order in which the worker's claims were asked for
	stage claimStage

	state         []recordState
	outcomes      []store.Outcome
	cost          map[int]attemptCost // in hand, on top of what its Record says
	redelivery    map[int]bool        // may have been delivered in hand
	reoffers      map[int]int         // held back by the sink, with nothing in front
	unresolved    int                 // records that are todo or out
	unsent        int
	firstUnsent   int   // none before it is todo
	probesAtFetch int   // worker.probes when it was read
	stuck         int64 // worker.turn in which nothing of it could be sent

	sent         bool // a call has begun with something of it
	mixed        bool // not everything was published
	detached     int  // InHand in the store, or about to be
	lateOutcomes map[int]store.Outcome
	receipts     receipts

	pass  gatePass // for a claim that has to be alone
	share share
}

// newWork wraps a claim, in a used work if there is one.
func (w *worker) newWork(c *store.Claim, seq int64, s share) *activeClaim {
	var k *activeClaim
	if n := len(w.spare); n > 0 {
		k = w.spare[n-1]
		w.spare = w.spare[:n-1]
	} else {
		k = &activeClaim{cost: map[int]attemptCost{}, redelivery: map[int]bool{}, reoffers: map[int]int{},
			lateOutcomes: map[int]store.Outcome{}}
	}
	n := len(c.Records)
	k.claim, k.seq, k.stage, k.share = c, seq, stageFetched, s
	k.state = slices.Grow(k.state[:0], n)[:n]
	clear(k.state)
	k.outcomes = slices.Grow(k.outcomes[:0], n)[:n]
	clear(k.outcomes)
	k.unresolved, k.unsent, k.firstUnsent, k.stuck, k.probesAtFetch = n, n, 0, -1, w.probes
	return k
}

// recycle keeps a work that has ended for the next claim, unless the sink still
// has something of it in hand.
func (w *worker) recycle(k *activeClaim) {
	if w.called(k) {
		return
	}
	clear(k.cost)
	clear(k.redelivery)
	clear(k.reoffers)
	clear(k.lateOutcomes)
	k.receipts.reset()
	k.claim, k.detached, k.mixed, k.sent = nil, 0, false, false
	if len(w.spare) < w.relay.cfg.InFlightClaims+1 {
		w.spare = append(w.spare, k)
	}
}

// resolved reports whether the first settlement can be written.
func (k *activeClaim) settleable() bool { return k.stage == stageStarted && k.unresolved == 0 }

func (k *activeClaim) record(i int) *outrider.Record { return &k.claim.Records[i] }

// attempts of a record so far.
func (k *activeClaim) attempts(i int) int {
	n := k.record(i).Attempts
	if len(k.cost) > 0 {
		n += k.cost[i].count
	}
	return n
}

// waited is Record.Waited so far.
func (k *activeClaim) waited(i int) time.Duration {
	d := k.record(i).Waited
	if len(k.cost) > 0 {
		d += k.cost[i].took
	}
	return d
}

// set moves a record to another state and keeps the counts.
func (k *activeClaim) setState(i int, s recordState) {
	was := k.state[i]
	if was == recUnsent {
		k.unsent--
	}
	if s == recUnsent {
		k.unsent++
		k.firstUnsent = min(k.firstUnsent, i)
	}
	if was <= recInFlight && s > recInFlight {
		k.unresolved--
	} else if was > recInFlight && s <= recInFlight {
		k.unresolved++
	}
	k.state[i] = s
}

// finish gives a record its outcome. For one that was set aside it is kept for
// a settlement of its own.
func (k *activeClaim) setOutcome(i int, o store.Outcome) {
	if k.state[i] == recDetached {
		k.lateOutcomes[i] = o
		k.state[i] = recResolved
		return
	}
	k.outcomes[i] = o
	k.mixed = k.mixed || o.State != store.Published
	k.setState(i, recResolved)
}

// giveBack says that a record was not sent.
func (k *activeClaim) returnToStore(i int) {
	k.outcomes[i] = store.Outcome{State: store.Pending}
	k.mixed = true
	k.setState(i, recReturned)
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
	for _, k := range w.inHand() {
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
	oldest := forever
	for _, k := range w.inHand() {
		if k.stage < stageSettled {
			oldest = min(oldest, k.seq)
		}
	}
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

// inHand lists all claims, those set aside first, each kind in its order.
func (w *worker) inHand() []*activeClaim {
	w.all = append(append(w.all[:0], w.aside...), w.fresh...)
	if w.due != nil {
		w.all = append(w.all, w.due)
	}
	return w.all
}

// waiting is the outcome of a record that is to be tried again later at no
// cost.
func (w *worker) waiting(k *activeClaim, i int, due time.Duration, class sink.Class, err error) store.Outcome {
	return store.Outcome{State: store.Waiting, Attempts: k.attempts(i), Waited: k.waited(i), Due: due,
		Class: string(class), Message: errorText(err)}
}
