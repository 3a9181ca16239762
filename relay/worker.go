package relay

import (
	"context"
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
	claims      *claimQueue
	commits     commitSchedule
	store       *storeClient
	keys        *keyOrder
	late        *lateAcks
	history     *failureHistory
	probes      *probePolicy
	resolver    *resolver
	calls       *dispatcher
	manager     *membership

	passed int64 // records that ended without being sent

	done      chan struct{} // closed when main has ended
	unsettled int           // events left in hand then

	// Written by others.
	lapsed atomic.Bool  // the lease is not held any more
	lanes  atomic.Int64 // for Health
	quiet  atomic.Bool  // nothing to read and nothing in hand
	meets  atomic.Bool  // the store stops it where it can be merged: the manager waits for it to be quiet
	slow   atomic.Bool  // a few messages are slow, and the others go on without them
	behind atomic.Bool  // the latest claim of new events has left more to be read

}

func (m *membership) newWorker(d *destination, l store.Lease) *worker {
	r := m.relay
	w := &worker{
		relay: r, dest: d, lease: l, manager: m,
		keys: newKeyOrder(r.sequences), late: newLateAcks(), history: newFailureHistory(d.Breaker.Unknowns),
		mailbox: newMailbox(), done: make(chan struct{}),
	}
	w.calls = newDispatcher(d, w.mailbox.waker)
	_, watched := r.cfg.Store.(store.Watcher)
	w.fetches = newFetchSchedule(&r.cfg, watched)
	w.claims = &claimQueue{limit: r.cfg.InFlightClaims}
	w.store = &storeClient{relay: r, dest: d, session: m.sess, mailbox: w.mailbox}
	w.probes = &probePolicy{maxExceptions: r.cfg.MaxExceptions, keys: w.keys, history: w.history}
	w.resolver = &resolver{dest: d, keys: w.keys, late: w.late, history: w.history}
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
	var timeout time.Duration
	if w.lapsed.Load() {
		timeout = w.relay.cfg.SettleTimeout
	}
	w.calls.close(timeout)
	w.unsettled = w.claims.events()
	for _, k := range w.claims.all() {
		w.releaseClaim(k)
	}
	if rd := w.mailbox.close(); rd != nil {
		w.dest.budget.release(rd.share)
	}
	w.relay.forgetErrors(w.dest.Name)
	w.relay.cfg.Gate.forget(w.mailbox.waker)
	w.dest.budget.forget(w.mailbox.waker)
	w.dest.availability.forget(w.mailbox.waker)
	close(w.done)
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
	w.keys.returnBlocked(w.claims.all())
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
			w.late.resume(w.lease.Lanes)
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
	empty := w.claims.empty() && w.calls.idle() &&
		!w.fetches.busy() && !w.commits.busy()
	quiet := empty && !w.fetches.wants(store.Fresh)
	if w.quiet.Swap(quiet) != quiet && quiet && w.meets.Load() {
		w.manager.waker.signal()
	}
	w.slow.Store(len(w.claims.detached) > 0 || w.calls.hasBackgroundCall())
	if empty && w.drain.awaited() && !w.reconcile() {
		tell(w.manager, &w.manager.drained, drained{w, w.drain.complete()})
	}
}

// forgetUnstarted drops the claims that were only fetched.
func (w *worker) forgetUnstarted() {
	if w.fetches.busy() || w.late.reconciling() {
		return // a claim that is being fetched must be forgotten with its predecessors
	}
	for _, kind := range [...]store.Kind{store.Fresh, store.Due} {
		removed := w.claims.removeUnstarted(kind)
		if len(removed) == 0 {
			continue
		}
		w.store.session.Forget(removed[0].claim) // includes its successors
		for _, cl := range removed {
			w.retireClaim(cl)
		}
		w.expireBlocks()
		w.fetches.request(kind)
	}
}
