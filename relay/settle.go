package relay

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// settle begins a commit that settles the resolved claims and starts the fetched ones.
func (w *worker) settle() {
	if w.commits.busy() || w.ctx.Err() != nil {
		w.leaveGateQueue()
		return
	}
	c := &commit{params: store.CommitParams{Lease: w.lease}}
	w.claims.addSettlements(c)
	w.addStarts(c)
	ok, retryAt := w.commits.ready(c, w.maxLinger(), w.relay.now())
	w.alarm.set(retryAt)
	if ok {
		w.commits.begin(c)
		w.store.startCommit(w.ctx, w.sendCtx, c)
	}
}

// maxLinger returns how long a settlement may wait to share its commit with a start.
func (w *worker) maxLinger() time.Duration {
	switch {
	case !w.fetches.fetchingFresh() || w.drain.draining:
		return 0
	case w.claims.hasBacklog():
		return lingerBacklog
	}
	return linger
}

func (w *worker) addStarts(c *commit) {
	if w.claimsSuspended() && !w.late.reconciling() || !w.relay.renewer.valid() {
		w.leaveGateQueue()
		return
	}
	w.claims.addStarts(c, w.mayStart)
}

// mayStart reports whether a claim that was read may be in hand beside the
// others. One that has to be alone stands in line at the gate only while it
// could be sent: else it would keep everybody waiting, for nothing, or for
// itself.
func (w *worker) mayStart(k *activeClaim, c *commit) bool {
	if !k.claim.Alone {
		return w.claims.compatible(k, c.starts)
	}
	if !w.claims.compatible(k, c.starts) || !w.couldSend() {
		w.relay.cfg.Gate.leave(&k.pass)
		return false
	}
	return w.relay.cfg.Gate.enter(w.mailbox.waker, &k.pass, true)
}

// couldSend reports whether the destination would take a message now.
func (w *worker) couldSend() bool {
	ok, retryAt := w.dest.availability.couldSend(w.mailbox.waker, w.relay.now())
	w.alarm.set(retryAt)
	return ok
}

// standAside takes what waits to be alone out of the line at the gate, while it
// cannot be started.
func (w *worker) leaveGateQueue() {
	for _, k := range w.claims.all() {
		if k.claim.Alone && k.stage == stageFetched {
			w.relay.cfg.Gate.leave(&k.pass)
		}
	}
}

func (w *worker) finishCommit(c *commit) {
	w.commits.end()
	if c.err == nil {
		w.committed(c)
	} else if errors.Is(c.err, store.ErrFenced) {
		w.fenced()
	}
}

func (w *worker) committed(c *commit) {
	if f := w.relay.cfg.Hooks.Settle; f != nil {
		f(w.dest.Name, c.events, c.took)
	}
	for _, k := range c.starts {
		k.stage = stageStarted
	}
	for i, k := range c.first {
		k.stage = stageSettled
		w.keys.committed(k.seq, w.fetches.lastSeq)
		w.fetches.claimSettled(k.claim)
		w.late.settled(k, c.params.Settle[i].Outcomes)
		w.tellOutcomes(k, c.params.Settle[i].Outcomes)
		k.receipts.reset()
		if k.detached > 0 {
			// Most of it is done, and room for what comes next; not all, as its records stay
			// in memory until the last of them has ended.
			keep := min(k.share.records, max(k.detached, k.share.records/8))
			w.dest.budget.release(share{records: k.share.records - keep})
			k.share.records = keep
			w.claims.keepDetached(k)
		} else {
			w.retireClaim(k)
		}
	}
	for i, k := range c.late {
		w.laterCommitted(k, c.params.Settle[len(c.first)+i].Outcomes)
	}
	if len(c.first)+len(c.late) > 0 {
		w.fetches.settlementCommitted()
	}
	w.expireBlocks()
	w.claims.retryStalled()
}

// laterCommitted notes that records set aside have ended for the store.
func (w *worker) laterCommitted(k *activeClaim, outcomes []store.Outcome) {
	w.fetches.request(store.Due)
	w.late.settled(k, outcomes)
	w.tellOutcomes(k, outcomes)
	for _, o := range outcomes {
		if o.State != store.Unchanged {
			k.detached--
		}
	}
	k.receipts.reset()
	if k.detached == 0 {
		w.retireClaim(k)
	}
}

// tellOutcomes has hooks told of what was not published, and sees to it that
// what waits is looked at in time.
func (w *worker) tellOutcomes(k *activeClaim, outcomes []store.Outcome) {
	if !k.mixed {
		return
	}
	f := w.relay.cfg.Hooks.Event
	now := w.relay.now()
	for i := range outcomes {
		o := &outcomes[i]
		switch o.State {
		case store.Waiting:
			w.fetches.requestDueBy(now + o.Due)
		case store.Pending:
			// behind its head, which is waited for
		case store.Failed:
			if o.Free {
				w.fetches.request(store.Due)
			}
			w.relay.failureLog.failed(w.dest.Name, k.record(i), o)
		default:
			continue
		}
		if f != nil && o.State != store.Pending {
			f(w.dest.Name, k.record(i), eventOutcome(o))
		}
	}
}
