package relay

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// settle begins a commit that settles the resolved claims and starts the fetched ones.
func (w *worker) settle() {
	w.keys.returnBlocked(w.claims.all())
	if w.commits.busy() || w.ctx.Err() != nil {
		w.leaveGateQueue()
		return
	}
	c := w.newCommit()
	w.addStarts(c)
	now := w.relay.now()
	ok, retryAt := w.commits.ready(c, w.maxLinger(c), now)
	w.alarm.set(retryAt)
	if ok {
		w.commits.begin(c, now)
		w.store.startCommit(w.ctx, w.sendCtx, c)
	}
}

// newCommit returns a commit with everything that can be settled.
func (w *worker) newCommit() *commit {
	c := &commit{params: store.CommitParams{Lease: w.lease, Unsent: w.late.unsent}}
	w.claims.addSettlements(c)
	return c
}

func (w *worker) addStarts(c *commit) {
	if w.claimsSuspended() && !w.late.reconciling() || !w.relay.renewer.valid() {
		w.leaveGateQueue()
		return
	}
	w.claims.addStarts(c, w.mayStart)
}

// maxLinger returns how long a settlement may wait to share its commit with a start.
func (w *worker) maxLinger(c *commit) time.Duration {
	switch {
	case w.drain.draining:
		return 0
	case w.commits.expectsStart() && c.routine() && !w.fetches.needsSettlement():
		return lingerSteady
	case !w.fetches.fetchingFresh():
		return 0
	case w.claims.hasBacklog():
		return lingerBacklog
	}
	return linger
}

// finishCommit advances the claims of a commit. A commit fails only if the worker is fenced or stopped.
func (w *worker) finishCommit(c *commit) {
	w.commits.end()
	if c.err != nil {
		if errors.Is(c.err, store.ErrFenced) {
			w.fenced()
		}
		return
	}
	if hook := w.relay.cfg.Hooks.Settle; hook != nil && !c.empty() {
		hook(w.dest.Name, c.events, c.took)
	}
	w.late.withdrawn(len(c.params.Unsent))
	for _, cl := range c.starts {
		cl.stage = stageStarted
	}
	if c.stale {
		w.claims.refused(c.starts)
	}
	for i, cl := range c.first {
		w.finishFirstSettlement(cl, c.params.Settle[i].Outcomes)
	}
	for i, cl := range c.late {
		w.finishLateSettlement(cl, c.params.Settle[len(c.first)+i].Outcomes)
	}
	if len(c.params.Settle) > 0 {
		w.fetches.settlementCommitted()
	}
	w.expireBlocks()
	w.claims.retryStalled()
}

func (w *worker) finishFirstSettlement(cl *activeClaim, outcomes []store.Outcome) {
	cl.stage = stageSettled
	w.keys.committed(cl.seq, w.fetches.lastSeq)
	w.fetches.claimSettled(cl.claim)
	w.pace.settled(cl, w.relay.now())
	w.outcomesCommitted(cl, outcomes)
	if cl.detached == 0 {
		w.retireClaim(cl)
		return
	}
	// Most of its share is freed for other claims, but not all: its records stay in memory
	// until the last detached one is settled.
	keep := min(cl.share.records, max(cl.detached, cl.share.records/8))
	if w.dest.availability.outage().onlyProbing { // each probe would leave a whole claim behind
		keep = cl.share.records
	}
	w.dest.budget.release(share{records: cl.share.records - keep})
	cl.share.records = keep
	w.claims.keepDetached(cl)
}

func (w *worker) finishLateSettlement(cl *activeClaim, outcomes []store.Outcome) {
	w.fetches.request(store.Due) // it may have unblocked keys
	w.pace.settled(cl, w.relay.now())
	w.outcomesCommitted(cl, outcomes)
	for i := range outcomes {
		if outcomes[i].State != store.Unchanged {
			cl.detached--
		}
	}
	if cl.detached == 0 {
		w.retireClaim(cl)
	}
}

// outcomesCommitted reports the records that were not delivered and schedules their retries.
func (w *worker) outcomesCommitted(cl *activeClaim, outcomes []store.Outcome) {
	w.late.settled(cl, outcomes)
	cl.receipts.reset()
	if !cl.mixed {
		return
	}
	now := w.relay.now()
	for i := range outcomes {
		switch o := &outcomes[i]; o.State {
		case store.Waiting:
			w.fetches.requestDueBy(now + o.Due)
			if o.Class != string(sink.ClassHeld) || o.Message != "" { // otherwise it was only given back
				w.dest.reportEvent(cl.record(i), EventOutcome{Outcome: Retried, Class: sink.Class(o.Class)})
			}
		case store.Failed:
			if o.Free {
				w.fetches.request(store.Due)
			}
			w.relay.failureLog.failed(w.dest.Name, cl.record(i), o)
			w.dest.reportEvent(cl.record(i), EventOutcome{Outcome: Failed, Class: sink.Class(o.Class)})
		}
	}
}
