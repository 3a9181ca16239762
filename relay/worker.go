package relay

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// worker delivers the events of one lease. Its goroutine owns the components and passes the
// decisions of one to the next. Store calls and sink calls run in other goroutines, which
// report through the mailbox. Other goroutines may use only mailbox, status, done, stop,
// loseLease and waits.current until done is closed.
type worker struct {
	relay   *Relay
	dest    *destination
	manager *membership
	lease   store.Lease

	ctx         context.Context // ends when the lease is lost or the shutdown times out
	stop        context.CancelFunc
	sendCtx     context.Context // for sink calls; can end before ctx
	cancelSends context.CancelFunc

	mailbox *mailbox
	store   *storeClient
	alarm   alarm

	claims   *claimQueue
	fetches  *fetchSchedule
	sizes    [2]fetchSize // by store.Kind
	commits  commitSchedule
	drain    drainState
	keys     *keyOrder
	late     *lateAcks
	probes   *probePolicy
	selector *selector
	calls    *dispatcher
	resolver *resolver
	slow     *slowPolicy
	pace     *pace
	waits    *waitMeter

	status    workerStatus
	done      chan struct{} // closed when the worker has exited
	unsettled int           // events that it left behind
}

// workerStatus is what the lease manager and Health know about a running worker.
type workerStatus struct {
	lanes      atomic.Int64
	leaseLost  atomic.Bool
	idle       atomic.Bool // it has no claims and expects no new events
	reportIdle atomic.Bool // set by the manager, which waits for idle to merge leases
	slow       atomic.Bool // it is continuing without some slow messages
	backlog    atomic.Bool // its latest Fresh claim left more events in the store
	atLimit    atomic.Bool // its latest Fresh claim had reached Config.MaxExceptions

	silentSince  atomic.Int64 // dispatcher.silentSince
	rivalEventAt atomic.Int64 // when it first left an event to a rival, by Relay.now; 0: never
	needsRenewal atomic.Int64 // the highest activeClaim.needsRenewal
}

func (m *membership) newWorker(d *destination, l store.Lease) *worker {
	r := m.relay
	_, watched := r.cfg.Store.(store.Watcher)
	w := &worker{
		relay: r, dest: d, manager: m, lease: l, mailbox: newMailbox(), done: make(chan struct{}),
		claims:  &claimQueue{limit: r.cfg.InFlightClaims},
		fetches: newFetchSchedule(&r.cfg, watched),
		keys:    newKeyOrder(r.sequences),
		late:    newLateAcks(),
	}
	w.fetches.follows = r.follows
	w.fetches.fixedSafetyPoll = r.fixedSafetyPoll
	history := newFailureHistory(d.Breaker.Unknowns)
	w.store = &storeClient{relay: r, dest: d, session: m.sess, mailbox: w.mailbox}
	w.calls = newDispatcher(d, w.mailbox.waker)
	w.probes = &probePolicy{history: history, random: r.cfg.random}
	w.resolver = &resolver{dest: d, keys: w.keys, late: w.late, history: history}
	w.selector = &selector{dest: d, keys: w.keys, late: w.late, history: history, probes: w.probes, resolver: w.resolver, status: &w.status}
	w.pace = &pace{dest: d, claims: w.claims, keys: w.keys, calls: w.calls, resolver: w.resolver}
	w.pace.start()
	w.slow = &slowPolicy{dest: d, claims: w.claims, keys: w.keys, calls: w.calls, resolver: w.resolver, pace: w.pace}
	w.waits = &waitMeter{dest: d, claims: w.claims, calls: w.calls}
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.sendCtx, w.cancelSends = context.WithCancel(w.ctx)
	w.status.lanes.Store(int64(l.Lanes.Len()))
	return w
}

// run returns when the worker was told to leave and has drained, or when ctx ends.
func (w *worker) run() {
	w.relay.workers.add(w)
	defer w.close()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		w.step()
		if w.ctx.Err() != nil || w.drain.mayExit() {
			return
		}
		wait := time.Hour
		if w.alarm.at != 0 {
			wait = max(0, w.alarm.at-w.relay.now())
		}
		timer.Reset(wait)
		select {
		case <-w.mailbox.waker:
		case <-timer.C:
		case <-w.fetches.silenceEnded:
			w.fetches.resumePolls(w.relay.now())
		case <-w.ctx.Done():
		}
	}
}

// step advances every claim as far as possible without blocking, and sets the alarm. A claim
// is fetched, dispatched, collected and settled over several steps. Within one step, results
// are collected first, because they free keys and capacity for the other phases.
func (w *worker) step() {
	w.alarm = alarm{}
	w.receive()
	w.endLastRead()

	w.collect()
	w.bypassStalls()
	w.interruptAdvance()
	w.abandonIfStopping()
	w.releaseIfPaused()
	w.endIsolation()
	w.yieldGate()

	w.dispatch()
	w.makeRoom()
	w.fetch()
	w.settle() // after fetch, so that a settlement can wait for the next claim's start

	w.reportStatus()
	w.alarm.set(w.waits.observe(w.relay.now()))
}

// receive applies the manager's commands and the results of store calls.
func (w *worker) receive() {
	in := w.mailbox.receive()
	if in.unselected != nil {
		w.fetches.postpone(*in.unselected, w.relay.now())
	}
	for _, c := range in.commands {
		if w.beginLastRead(c) {
			continue
		}
		w.drain.apply(c)
		switch {
		case c.resume != nil:
			w.lease = *c.resume
			w.status.lanes.Store(int64(w.lease.Lanes.Len()))
			w.late.resume(w.lease.Lanes)
			w.fetches.request(store.Fresh)
			w.fetches.request(store.Due)
		case c.drain != 0:
			w.drain.since = w.relay.now()
		case c.cancel:
			w.cancelSends()
		}
	}
	if in.newEvents || in.commit != nil && len(in.commit.params.Settle)+len(in.commit.params.Start) > 0 { // a poll with Advance has an empty commit
		w.relay.silence.End()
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

// reportStatus updates status, and tells the manager when a drain is complete.
func (w *worker) reportStatus() {
	if w.claimsSuspended() {
		w.forgetUnstarted()
	}
	empty := w.claims.empty() && w.calls.idle() && !w.fetches.busy() && !w.commits.busy()
	idle := empty && !w.fetches.wants(store.Fresh)
	if w.status.idle.Swap(idle) != idle && idle && w.status.reportIdle.Load() {
		w.manager.waker.signal()
	}
	w.status.silentSince.Store(int64(w.calls.silentSince(w.relay.now())))
	w.status.slow.Store(w.claims.detachedRecords() > 0 || w.calls.hasBackgroundCall())
	if empty && w.drain.awaited() && !w.reconcile() {
		postReport(w.manager, &w.manager.drained, drainReport{w, w.drain.complete()})
	}
}

// loseLease stops the worker, because its lease has another owner or has expired.
func (w *worker) loseLease() {
	w.status.leaseLost.Store(true)
	w.stop()
}

// fenced handles store.ErrFenced.
func (w *worker) fenced() {
	if w.ctx.Err() != nil {
		return
	}
	w.relay.log.rateLimited("fenced "+w.dest.Name, "lease taken over by another relay; the new owner will redeliver unsettled events",
		"destination", w.dest.Name, "lease", w.lease.ID, "events", w.claims.events())
	if hook := w.relay.cfg.Hooks.Fenced; hook != nil {
		hook(w.dest.Name)
	}
	w.loseLease()
}

// releaseClaim returns a claim's share of the budget and its gate pass.
func (w *worker) releaseClaim(cl *activeClaim) {
	w.relay.cfg.Gate.leave(&cl.pass)
	w.dest.budget.release(cl.share)
	w.dest.claimed.Add(-int64(len(cl.claim.Records)))
	cl.share = share{}
}

// retireClaim disposes of a claim that was settled or forgotten.
func (w *worker) retireClaim(cl *activeClaim) {
	w.claims.remove(cl)
	w.releaseClaim(cl)
	if !w.calls.uses(cl) {
		w.claims.recycle(cl)
	}
}

// expireBlocks removes the key blocks that no current or future claim can be subject to.
func (w *worker) expireBlocks() { w.keys.expire(min(w.claims.oldestSeq(), w.fetches.oldestSeq())) }

// close releases everything that the worker holds.
func (w *worker) close() {
	w.stop()
	w.store.close()
	w.relay.workers.remove(w)
	var timeout time.Duration
	if w.status.leaseLost.Load() { // this relay may be the next owner, and must not overlap these calls
		timeout = w.relay.cfg.SettleTimeout
	}
	w.calls.close(timeout)
	w.unsettled = w.claims.events()
	for _, cl := range w.claims.all() {
		w.releaseClaim(cl)
	}
	if f := w.mailbox.close(); f != nil {
		w.dest.budget.release(f.share)
	}
	w.relay.forgetErrors(w.dest.Name)
	w.relay.cfg.Gate.forget(w.mailbox.waker)
	w.dest.budget.forget(w.mailbox.waker)
	w.dest.availability.forget(w.mailbox.waker)
	close(w.done)
}
