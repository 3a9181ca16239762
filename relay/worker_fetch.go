package relay

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/store"
)

// wakeUpSources are the arguments of Hooks.WakeUp for the polls of each kind.
var wakeUpSources = [2]string{store.Fresh: "poll", store.Due: "due"}

// fetch requests the next claim if one is wanted and there is room for it.
func (w *worker) fetch() {
	now := w.relay.now()
	for kind, source := range wakeUpSources {
		fired, at := w.fetches.poll(store.Kind(kind), now)
		w.alarm.set(at)
		if fired {
			w.relay.wokeUp(source)
		}
	}
	if w.claimsSuspended() || w.fetches.busy() || w.claims.hasExclusive() || !w.relay.renewer.valid() {
		return
	}
	kind, ok, retryAt := w.fetches.next(now, w.claims.hasFreshRoom(), w.claims.hasDueRoom())
	w.alarm.set(retryAt)
	if ok && !(w.prefersAdvance(kind) && w.commits.busy()) { // its start would wait for that commit too
		w.startFetch(kind)
	}
}

// prefersAdvance reports whether a fetch should be combined with a commit.
func (w *worker) prefersAdvance(kind store.Kind) bool {
	return kind == store.Fresh && w.fetches.caughtUp && !w.late.reconciling()
}

// beginAdvance returns the commit for a combined call, or nil if the claims need a separate one.
func (w *worker) beginAdvance() *commit {
	w.keys.returnBlocked(w.claims.all())
	c := w.newCommit()
	if !c.onlyDeliveries() || !w.claims.canAdvance(c) {
		return nil
	}
	c.advancing = true
	w.commits.begin(c, w.relay.now())
	return c
}

// startFetch reports whether the budget allowed the fetch.
func (w *worker) startFetch(kind store.Kind) bool {
	size, keyShare := w.pace.next(kind)
	size.records = lowerLimit(size.records, w.sizes[kind].records)
	reserved, ok := w.dest.budget.reserve(w.mailbox.waker, size)
	if !ok {
		w.fetches.budgetRefused()
		return false
	}
	f := w.fetches.begin(kind, reserved)
	f.keyShare = keyShare
	f.tentative = !w.late.reconciling() // a reconciliation does not forget claims
	if w.prefersAdvance(kind) {
		f.commit = w.beginAdvance()
	}
	w.store.startFetch(w.ctx, f, w.lease)
	return true
}

// finishFetch queues the fetched claim and returns the unused part of its reservation.
func (w *worker) finishFetch(f *fetch) {
	r, c := w.relay, f.claim
	w.sizes[f.kind].observe(f, r.cfg.LeaseTTL, r.cfg.MaxRecords)
	if f.err != nil {
		w.dest.budget.release(f.share)
		w.fetches.failed(f, r.now())
		if errors.Is(f.err, store.ErrFenced) {
			w.fenced()
		} else if w.ctx.Err() == nil && !errors.Is(f.err, context.Canceled) {
			r.claimError(w.dest.Name, f.kind, f.err)
		}
		return
	}
	if recovered := w.fetches.succeeded(f, r.now()); recovered {
		r.claimError(w.dest.Name, f.kind, nil)
	}
	if hook := r.cfg.Hooks.Claim; hook != nil {
		hook(w.dest.Name, len(c.Records), f.took)
	}
	w.late.fetched(c.More)
	if f.kind == store.Fresh {
		w.status.backlog.Store(c.More)
		w.status.atLimit.Store(c.AtLimit)
	}
	used := share{records: len(c.Records)}
	for i := range c.Records {
		used.bytes += c.Records[i].Size()
	}
	w.dest.budget.release(share{f.share.records - used.records, f.share.bytes - used.bytes})
	if used.records == 0 {
		w.store.session.Forget(c)
		w.expireBlocks()
		return
	}
	w.dest.claimed.Add(int64(used.records))
	cl := w.claims.add(c, f.seq, used)
	cl.fetchedAt = r.now()
	w.requireRenewal(cl)
	if f.started {
		f.commit.addStart(cl)
		w.commits.freshStarted(c, r.now())
	}
}

// requireRenewal makes a claim wait for a renewal that begins after this relay has first seen each
// event that the claim excludes; see awaitsRivals. A Due claim does not rely on previews, because
// an operator can have replayed its events since.
func (w *worker) requireRenewal(cl *activeClaim) {
	next := w.relay.renewer.begun.Load() + 1
	for rec := range w.selector.unselected(cl) {
		renewal, previewed := w.manager.previewer.renewalAfter(rec)
		if !previewed || cl.claim.Kind == store.Due {
			cl.needsRenewal = max(cl.needsRenewal, next)
			w.manager.renewNow.signal()
			break
		}
		cl.needsRenewal = max(cl.needsRenewal, renewal)
	}
	w.status.needsRenewal.Store(max(w.status.needsRenewal.Load(), cl.needsRenewal))
}
