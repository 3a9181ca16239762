package relay

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// reading is a Claim under way.
type fetch struct {
	kind        store.Kind
	seq         int64
	share       share
	settlements int // of worker.settles when it began
	claim       *store.Claim
	err         error
	took        time.Duration
}

// read asks for the next claim if one is wanted and there is room. A lease has
// one Claim under way at most.
func (w *worker) read() {
	now := w.relay.now()
	w.poll(now)
	if w.claimsSuspended() || w.reading != nil || w.exclusive() || !w.relay.renewer.valid() {
		return
	}
	// Due events first: there is one claim of them at most, and while it is in
	// hand new ones are read. A store that has looked for them in vain does not
	// keep new ones waiting by saying that there may be more; nor does one that has
	// always more, where there is room for one claim alone.
	fresh := w.wantFresh && w.room() && !w.pauses(store.Fresh, now)
	// What was in hand at a death bears nothing beside it, and would wait for each probe
	// of what is due.
	due := w.wantDue && w.due == nil && !w.pauses(store.Due, now) && !(fresh && w.suspects)
	switch {
	case due && !(fresh && (w.dueInVain || w.tight && w.dueWasRead)):
		w.startReading(store.Due)
	case fresh:
		w.startReading(store.Fresh)
	}
}

// pauses reports whether claims of a kind wait after an error. One kind can fail
// alone, as when a table cannot be read.
func (w *worker) pauses(kind store.Kind, now time.Duration) bool {
	if now >= w.readAt[kind] {
		return false
	}
	w.alarm.set(w.readAt[kind])
	return true
}

// poll finds out by the clock that something should be looked for.
func (w *worker) poll(now time.Duration) {
	if w.pollAt != 0 && !w.wantFresh {
		if now >= w.pollAt {
			w.wantFresh, w.pollAt = true, 0
			w.relay.wokeUp("poll")
		} else {
			w.alarm.set(w.pollAt)
		}
	}
	if w.dueAt != 0 && !w.wantDue {
		if now >= w.dueAt {
			w.wantDue, w.dueAt = true, 0
			w.relay.wokeUp("due")
		} else {
			w.alarm.set(w.dueAt)
		}
	}
}

// exclusive reports whether a claim is in hand that bears no other.
func (w *worker) exclusive() bool {
	for _, k := range w.inHand() {
		if k.claim.Exclusive || k.claim.Alone {
			return true
		}
	}
	return false
}

// room reports whether another Fresh claim may be in hand; those that only wait
// to be settled do not count. One is read ahead while there is a backlog;
// without one it would only be read before what is to come has arrived.
func (w *worker) room() bool {
	n, open := w.relay.cfg.InFlightClaims, 0
	for _, k := range w.fresh {
		if k.stage < stageSettling && !k.settleable() {
			open++
		}
	}
	if !w.backlog() {
		n--
	}
	return open < n && len(w.fresh) <= n+1
}

// backlog reports whether the latest claim has left more to be read.
func (w *worker) backlog() bool {
	return len(w.fresh) > 0 && w.fresh[len(w.fresh)-1].claim.More
}

func (w *worker) startReading(kind store.Kind) {
	cfg, b := &w.relay.cfg, w.dest.budget
	n := cfg.InFlightClaims
	got, ok := b.reserve(w.mailbox.waker, share{min(cfg.MaxRecords, (b.maxRecords+n-1)/n), min(cfg.MaxBytes, (b.maxBytes+n-1)/n)})
	if !ok {
		w.tight = true
		return
	}
	w.seq++
	rd := &fetch{kind: kind, seq: w.seq, share: got, settlements: w.settles}
	p := store.ClaimParams{
		Lease: w.lease, Kind: kind,
		MaxRecords: got.records, MaxBytes: got.bytes, KeyShare: cfg.KeyShare,
		MaxExceptions: cfg.MaxExceptions, OrderSkip: w.dest.Order == Skip,
	}
	w.reading, w.dueInVain, w.dueWasRead = rd, false, kind == store.Due
	if kind == store.Fresh {
		w.wantFresh, w.pollAt, w.tight = false, 0, false
	} else {
		w.wantDue, w.dueAt = false, 0
	}
	w.relay.storeCalls.Go(func() { w.claim(rd, p) })
}

// claim asks the store, in a goroutine of its own.
func (w *worker) claim(rd *fetch, p store.ClaimParams) {
	from := w.relay.now()
	ctx, cancel := context.WithTimeout(w.ctx, w.relay.cfg.LeaseTTL)
	rd.claim, rd.err = w.sess.Claim(ctx, p)
	cancel()
	rd.took = w.relay.now() - from
	if !w.mailbox.sendFetch(rd) {
		w.dest.budget.release(rd.share)
	}
}

func (w *worker) takeRead(rd *fetch) {
	r := w.relay
	if rd.err != nil {
		w.dest.budget.release(rd.share)
		w.readFailed(rd)
		return
	}
	if w.readFails[rd.kind] > 0 {
		w.readFails[rd.kind] = 0
		r.claimError(w.dest.Name, rd.kind, nil)
	}
	c := rd.claim
	if r.cfg.Hooks.Claim != nil {
		r.cfg.Hooks.Claim(w.dest.Name, len(c.Records), rd.took)
	}
	w.schedule(rd)
	if len(c.Records) == 0 {
		w.dueInVain = rd.kind == store.Due
		w.dest.budget.release(rd.share)
		w.sess.Forget(c)
		w.release()
		return
	}
	bytes := 0
	for i := range c.Records {
		bytes += c.Records[i].Size()
	}
	used := share{len(c.Records), bytes}
	w.dest.budget.release(share{rd.share.records - used.records, rd.share.bytes - used.bytes})
	w.dest.claimed.Add(int64(len(c.Records)))
	k := w.newWork(c, rd.seq, used)
	if rd.kind == store.Due {
		w.due = k
	} else {
		w.fresh = append(w.fresh, k)
	}
	w.turn++
}

// schedule decides when to read next.
func (w *worker) schedule(rd *fetch) {
	c, cfg, now := rd.claim, &w.relay.cfg, w.relay.now()
	w.waits[rd.kind] = c.Waits
	w.recall.more = c.More
	// What it waits for may have been settled while it was asked.
	again := c.More || c.Waits && w.settles != rd.settlements
	if rd.kind == store.Due {
		w.wantDue = w.wantDue || again
		next := w.duePoll(c, now)
		if c.NextDue > 0 {
			next = min(next, c.NextDue)
		}
		w.dueBy(now + next)
		return
	}
	w.behind.Store(c.More)
	w.suspects = c.Exclusive && c.More
	w.wantDue = w.wantDue || len(c.Records) == 0 && c.NextDue > 0 // nothing is to be settled first
	switch {
	case again:
		w.wantFresh = true
	case w.watched:
		w.pollAt = now + max(cfg.SafetyPoll, min(9*rd.took, 10*time.Second)) // where reading takes long, it would do nothing else
		return
	case len(c.Records) > 0:
		w.pollAfter = cfg.PollMin
	default:
		w.pollAfter = min(2*w.pollAfter, cfg.PollMax)
	}
	w.pollAt = now + w.pollAfter
}

// duePoll returns the delay of the next Due claim. It is shorter while claims find records,
// so that a redrive arrives in small batches instead of bursts that delay new events.
func (w *worker) duePoll(c *store.Claim, now time.Duration) time.Duration {
	const speedup = 10
	interval := w.relay.cfg.DuePoll
	if len(c.Records) > 0 {
		w.duePollsFastUntil = now + interval
	}
	if now < w.duePollsFastUntil {
		return interval / speedup
	}
	return interval
}

// dueBy has due events looked for at a time, or earlier.
func (w *worker) dueBy(t time.Duration) {
	if w.dueAt == 0 || t < w.dueAt {
		w.dueAt = t
	}
}

// readFailed waits and tries again, or ends.
func (w *worker) readFailed(rd *fetch) {
	if rd.kind == store.Due {
		w.wantDue = true
	} else {
		w.wantFresh = true
	}
	switch {
	case errors.Is(rd.err, store.ErrFenced):
		w.fenced()
	case w.ctx.Err() != nil:
	default:
		w.readFails[rd.kind]++
		w.readAt[rd.kind] = w.relay.now() + jitter(doubled(50*time.Millisecond, 5*time.Second, w.readFails[rd.kind]-1))
		w.relay.claimError(w.dest.Name, rd.kind, rd.err)
	}
}

// fenced ends the worker: the lease has gone to somebody else.
func (w *worker) fenced() {
	if w.ctx.Err() != nil {
		return
	}
	w.relay.log.rateLimited("fenced "+w.dest.Name, "lease taken over by another relay; the new owner will redeliver unsettled events",
		"destination", w.dest.Name, "lease", w.lease.ID, "events", w.unfinished())
	if w.relay.cfg.Hooks.Fenced != nil {
		w.relay.cfg.Hooks.Fenced(w.dest.Name)
	}
	w.loseLease()
}

// unfinished counts the events in hand.
func (w *worker) unfinished() int {
	n := 0
	for _, k := range w.inHand() {
		n += len(k.claim.Records)
	}
	return n
}
