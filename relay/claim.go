package relay

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// recordState is the delivery state of one record of a claim. The first two are unresolved.
type recordState uint8

const (
	recUnsent           recordState = iota
	recInFlight                     // the sink has it
	recResolved                     // it has its outcome
	recReturned                     // settled as Pending, because its key is blocked
	recDetached                     // the sink has it; settled as store.InHand
	recReturnedInFlight             // the sink has it; settled as Pending, so its result is late
)

// claimStage is what the store knows of a claim.
type claimStage uint8

const (
	stageFetched  claimStage = iota // Session.Claim has returned it
	stageStarting                   // its start is being committed
	stageStarted                    // it may be sent
	stageSettling                   // its first settlement is being committed
	stageSettled                    // only detached records remain
)

// position orders the records that one worker has claimed.
type position struct {
	seq   int64 // of the claim
	index int   // in the claim
}

func (p position) after(q position) bool {
	return p.seq > q.seq || p.seq == q.seq && p.index > q.index
}

// attemptCost is the number and total duration of counted attempts.
type attemptCost struct {
	count int
	took  time.Duration
}

// activeClaim is a claim with the delivery state of each record.
type activeClaim struct {
	claim *store.Claim
	seq   int64 // increases in the order in which claims were requested
	stage claimStage
	share share
	pass  gatePass // used if the claim must be sent in isolation

	state       []recordState
	outcomes    []store.Outcome // for the first settlement
	receipts    receipts
	unresolved  int  // records that are unsent or in flight
	unsent      int  // records that are unsent
	firstUnsent int  // no earlier record is unsent
	mixed       bool // some outcome is not Published

	cost       map[int]attemptCost // in addition to what the record carries
	redelivery map[int]bool        // an attempt under this claim may have arrived
	reoffers   map[int]int         // times that it was offered again after the sink held it back

	detached     int                   // records that the store has, or will have, as store.InHand
	lateOutcomes map[int]store.Outcome // of detached records, for a later settlement

	sent      bool          // a call has begun for it
	firstSent time.Duration // when the first one did
	delivered int           // records that the destination has confirmed
	postponed int           // records that wait in the store because they have failed
	progress  claimProgress

	released     bool // its isolation has ended before its calls; see worker.endIsolation
	stalled      bool // nothing of it could be sent; see claimQueue.retryStalled
	keys         int  // see keyCount
	fetchedAt    time.Duration
	needsRenewal int64                    // the number of the first renewal after which it may be sent; see worker.awaitsRivals
	waitingSince [sendKinds]time.Duration // for room in the retryShare; 0: no record waits
}

func newActiveClaim() *activeClaim {
	return &activeClaim{cost: map[int]attemptCost{}, redelivery: map[int]bool{}, reoffers: map[int]int{},
		lateOutcomes: map[int]store.Outcome{}}
}

// load prepares an empty activeClaim for a fetched claim.
func (cl *activeClaim) load(c *store.Claim, seq int64, s share) {
	n := len(c.Records)
	cl.claim, cl.seq, cl.stage, cl.share = c, seq, stageFetched, s
	cl.state = slices.Grow(cl.state[:0], n)[:n]
	clear(cl.state)
	cl.outcomes = slices.Grow(cl.outcomes[:0], n)[:n]
	clear(cl.outcomes)
	cl.unresolved, cl.unsent, cl.firstUnsent = n, n, 0
}

// reset empties it and keeps its buffers.
func (cl *activeClaim) reset() {
	cl.postponed, cl.keys, cl.needsRenewal = 0, 0, 0
	cl.released = false
	clear(cl.cost)
	clear(cl.waitingSince[:])
	clear(cl.redelivery)
	clear(cl.reoffers)
	clear(cl.lateOutcomes)
	cl.receipts.reset()
	cl.claim, cl.detached, cl.delivered, cl.mixed, cl.stalled, cl.sent = nil, 0, 0, false, false, false
}

func (cl *activeClaim) record(i int) *outrider.Record { return &cl.claim.Records[i] }

func (cl *activeClaim) position(i int) position { return position{cl.seq, i} }

// exclusive reports whether the lease may have no other started claim.
func (cl *activeClaim) exclusive() bool {
	return (cl.claim.Exclusive || cl.claim.Alone) && !cl.released
}

// settleable reports whether the first settlement can be committed.
func (cl *activeClaim) settleable() bool { return cl.stage == stageStarted && cl.unresolved == 0 }

// keyCount counts the keys and the unordered records that were unresolved at its first call.
func (cl *activeClaim) keyCount() int {
	if cl.keys == 0 {
		keys, unordered := cl.keysOver(0)
		cl.keys = keys + unordered
	}
	return cl.keys
}

// waitsForRoom reports whether only the retryShare keeps some record from being sent.
func (cl *activeClaim) waitsForRoom() bool { return cl.waitingSince != [sendKinds]time.Duration{} }

// needsSettlement reports whether a settlement would record more than the lease's next owner must assume
// without one: that each record may have arrived.
func (cl *activeClaim) needsSettlement() bool {
	for i := range cl.outcomes {
		s := cl.outcomes[i].State
		if s == store.Published || s == store.Failed || s == store.InHand || cl.state[i] != recInFlight && !cl.mayHaveArrived(i) {
			return true
		}
	}
	return false
}

// attempts returns a record's counted attempts, including those under this claim.
func (cl *activeClaim) attempts(i int) int { return cl.record(i).Attempts + cl.cost[i].count }

// waited returns Record.Waited, including the attempts under this claim.
func (cl *activeClaim) waited(i int) time.Duration { return cl.record(i).Waited + cl.cost[i].took }

func (cl *activeClaim) countAttempt(i int, took time.Duration) {
	c := cl.cost[i]
	cl.cost[i] = attemptCost{c.count + 1, c.took + took}
}

// setState changes the state of a record and maintains the counts.
func (cl *activeClaim) setState(i int, s recordState) {
	was := cl.state[i]
	if was == recUnsent {
		cl.unsent--
	}
	if s == recUnsent {
		cl.unsent++
		cl.firstUnsent = min(cl.firstUnsent, i)
	}
	if was <= recInFlight && s > recInFlight {
		cl.unresolved--
	} else if was > recInFlight && s <= recInFlight {
		cl.unresolved++
	}
	cl.state[i] = s
}

// advance moves firstUnsent past the records that have been sent.
func (cl *activeClaim) advance() {
	for cl.firstUnsent < len(cl.state) && cl.state[cl.firstUnsent] != recUnsent {
		cl.firstUnsent++
	}
}

// setOutcome resolves a record. The outcome of a detached record needs its own settlement.
func (cl *activeClaim) setOutcome(i int, o store.Outcome) {
	if cl.state[i] == recDetached {
		cl.lateOutcomes[i] = o
		cl.state[i] = recResolved
		return
	}
	cl.outcomes[i] = o
	cl.mixed = cl.mixed || o.State != store.Published
	cl.setState(i, recResolved)
}

// markPublished resolves a record as delivered.
func (cl *activeClaim) markPublished(i int, receipt string) {
	cl.delivered++
	if cl.state[i] == recInFlight { // the hot path: its outcome is still zero
		cl.state[i], cl.outcomes[i].State = recResolved, store.Published
		cl.unresolved--
	} else {
		cl.setOutcome(i, store.Outcome{State: store.Published})
	}
	if receipt != "" {
		cl.receipts.add(receipt)
	}
}

// returnToStore settles a record as Pending, behind the record that blocks its key.
func (cl *activeClaim) returnToStore(i int) {
	if o := &cl.outcomes[i]; o.State == store.Published && !o.Filtered { // confirmed before its key was blocked
		cl.redelivery[i] = true
	}
	cl.outcomes[i] = store.Outcome{State: store.Pending}
	cl.mixed = true
	cl.setState(i, recReturned)
}

// detach lets the claim be settled without the result of a record that is in flight.
func (cl *activeClaim) detach(i int) {
	cl.outcomes[i] = store.Outcome{State: store.InHand}
	cl.setState(i, recDetached)
	cl.detached++
}

// waiting returns the outcome that has a record retried after a delay. It counts no attempt.
func (cl *activeClaim) waiting(i int, delay time.Duration, class sink.Class, err error) store.Outcome {
	return store.Outcome{State: store.Waiting, Attempts: cl.attempts(i), Waited: cl.waited(i), Due: delay,
		Class: string(class), Message: errorText(err)}
}
