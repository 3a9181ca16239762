package relay

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// worker serves one lease. Its goroutine, run, owns all fields but those that
// say otherwise; reads, commits and calls of the sink have goroutines of their
// own, which send it what came of them and poke it.
type worker struct {
	relay *Relay
	dest  *destination
	sess  store.Session
	lease store.Lease

	// ctx ends with the lease or the relay: nothing is to be done any more.
	// pub ends earlier: calls of the sink are cut off.
	ctx         context.Context
	sendCtx     context.Context
	stop        context.CancelFunc
	cancelSends context.CancelFunc
	mailbox     *mailbox
	alarm       alarm
	drain       drainState
	fetches     *fetchSchedule
	manager     *membership

	// Claims in hand.
	fresh []*activeClaim // in order, until first settled
	due   *activeClaim
	aside []*activeClaim // settled but for records that were set aside
	calls []*call        // of the sink, in the order in which they began

	spare      []*activeClaim
	spareCalls []*call
	all        []*activeClaim // of inHand

	held    map[string]*hold
	parked  map[string]*park
	early   map[string]early         // by row
	turned  map[string]failureStreak // by row
	hanging map[string]hang          // by row: sent in calls that did not return
	unswept bool
	turn    int64 // grows when more may have become sendable
	passed  int64 // records that ended without being sent
	seen    int64 // failures that have been looked at

	// Settling.
	commit     *commit
	lingerAt   time.Duration     // since when a settlement waits for company
	dueToSend  bool              // whose turn it is to be sent
	keyRun     int               // messages of a key in one call
	probes     int               // chosen so far
	types      map[eventType]int // of them, since something was delivered
	typesAt    uint64
	putOff     int // messages put off since something was delivered
	putOffAt   uint64
	putOffFrom int // probes by then

	recall recall

	done      chan struct{} // closed when main has ended
	unsettled int           // events left in hand then

	// Written by others.
	lapsed   atomic.Bool  // the lease is not held any more
	failures atomic.Int64 // results that were not Delivered
	away     atomic.Bool  // the database, for the commit that is under way
	lanes    atomic.Int64 // for Health
	quiet    atomic.Bool  // nothing to read and nothing in hand
	meets    atomic.Bool  // the store stops it where it can be merged: the manager waits for it to be quiet
	slow     atomic.Bool  // a few messages are slow, and the others go on without them
	behind   atomic.Bool  // the latest claim of new events has left more to be read

}

func (m *membership) newWorker(d *destination, l store.Lease) *worker {
	r := m.relay
	w := &worker{
		relay: r, dest: d, sess: m.sess, lease: l, manager: m,
		held: map[string]*hold{}, parked: map[string]*park{}, early: map[string]early{}, turned: map[string]failureStreak{}, hanging: map[string]hang{},
		keyRun: startRun, mailbox: newMailbox(), done: make(chan struct{}),
	}
	if !d.ordered {
		w.keyRun = 1
	}
	_, watched := r.cfg.Store.(store.Watcher)
	w.fetches = newFetchSchedule(&r.cfg, watched)
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.sendCtx, w.cancelSends = context.WithCancel(w.ctx)
	w.lanes.Store(int64(l.Lanes.Len()))
	return w
}

// lapse ends the worker: its lease is not held any more. Anybody may call it.
func (w *worker) loseLease() {
	w.lapsed.Store(true)
	w.stop()
}

// main is the worker's goroutine. It returns when the manager has told it to
// leave and nothing is in hand, or when ctx has ended.
func (w *worker) run() {
	w.relay.workers.add(w)
	defer w.finish()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		w.step()
		if w.ctx.Err() != nil || w.drain.mayExit() {
			return
		}
		d := time.Hour
		if w.alarm.at != 0 {
			d = max(0, w.alarm.at-w.relay.now())
		}
		timer.Reset(d)
		select {
		case <-w.mailbox.waker:
		case <-timer.C:
		case <-w.ctx.Done():
		}
	}
}

// finish lets go of everything.
func (w *worker) finish() {
	w.stop()
	w.relay.workers.remove(w)
	for _, c := range w.calls {
		c.abandoned.Store(true)
	}
	w.awaitCalls()
	for _, c := range w.calls {
		w.endCall(c)
	}
	w.unsettled = w.unfinished()
	for _, k := range w.inHand() {
		w.releaseClaim(k)
	}
	if rd := w.mailbox.close(); rd != nil {
		w.dest.budget.release(rd.share)
	}
	w.relay.forgetErrors(w.dest.Name)
	w.relay.cfg.Gate.forget(w.mailbox.waker)
	w.dest.budget.forget(w.mailbox.waker)
	w.dest.brk.forget(w.mailbox.waker)
	close(w.done)
}

// awaitCalls gives calls that were cut off, because the lease was lost, time
// to return, so that the lanes' next owner, should it be this relay, does not
// send beside them.
func (w *worker) awaitCalls() {
	if !w.lapsed.Load() {
		return
	}
	limit := time.NewTimer(w.relay.cfg.SettleTimeout)
	defer limit.Stop()
	for slices.ContainsFunc(w.calls, func(c *call) bool { return c.status.Load() == callRunning }) {
		select {
		case <-w.mailbox.waker:
		case <-limit.C:
			return
		}
	}
}

// letGo returns what a claim has of the relay's bounds.
func (w *worker) releaseClaim(k *activeClaim) {
	w.relay.cfg.Gate.leave(&k.pass)
	w.dest.budget.release(k.share)
	w.dest.claimed.Add(-int64(len(k.claim.Records)))
	k.share = share{}
}

// step does all that can be done now, and sets nextAt to when there may be
// more to do without anything having happened.
func (w *worker) step() {
	w.alarm = alarm{}
	w.obey()
	w.collect()
	w.setAside()
	w.giveUp()
	w.releaseIfPaused()
	w.yieldGate()
	w.send()
	w.fetch()
	w.sweep()
	w.settle() // behind read, so that it knows of company to come
	w.settled()
}

// obey takes the manager's orders.
func (w *worker) obey() {
	in := w.mailbox.receive()
	for _, o := range in.commands {
		w.drain.apply(o)
		switch {
		case o.resume != nil:
			w.lease = *o.resume
			w.lanes.Store(int64(w.lease.Lanes.Len()))
			maps.DeleteFunc(w.early, func(_ string, e early) bool { return !w.lease.Lanes.Has(e.lane) })
			w.recall = recall{}
			w.fetches.request(store.Fresh)
			w.fetches.request(store.Due)
		case o.cancel:
			w.cancelSends()
		}
	}
	if in.newEvents {
		w.fetches.request(store.Fresh)
	}
	if in.fetch != nil {
		w.finishFetch(in.fetch)
	}
	if in.commit != nil {
		w.finishCommit(in.commit)
	}
}

// settled tells the manager that nothing is in hand, if it wants to know.
func (w *worker) settled() {
	if w.claimsSuspended() {
		w.forgetUnstarted()
	}
	empty := len(w.fresh) == 0 && w.due == nil && len(w.aside) == 0 && len(w.calls) == 0 &&
		!w.fetches.busy() && w.commit == nil
	quiet := empty && !w.fetches.wants(store.Fresh)
	if w.quiet.Swap(quiet) != quiet && quiet && w.meets.Load() {
		w.manager.waker.signal()
	}
	w.slow.Store(len(w.aside) > 0 || slices.ContainsFunc(w.calls, func(c *call) bool { return c.background }))
	if empty && w.drain.awaited() && !w.recalls() {
		tell(w.manager, &w.manager.drained, drained{w, w.drain.complete()})
	}
}

// forgetUnstarted abandons claims that were read only.
func (w *worker) forgetUnstarted() {
	if w.fetches.busy() || w.recall.on {
		return // one that comes may be forgotten with those before it
	}
	for i, k := range w.fresh {
		if k.stage == stageFetched {
			w.forget(w.fresh[i:])
			w.fresh = w.fresh[:i]
			w.fetches.request(store.Fresh)
			break
		}
	}
	if w.due != nil && w.due.stage == stageFetched {
		w.forget([]*activeClaim{w.due})
		w.due = nil
		w.fetches.request(store.Due)
	}
}

// forget abandons claims in order, the later ones by the first.
func (w *worker) forget(ks []*activeClaim) {
	w.sess.Forget(ks[0].claim)
	for _, k := range ks {
		w.releaseClaim(k)
		w.recycle(k)
	}
	w.release()
}
