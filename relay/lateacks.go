package relay

import (
	"maps"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// lateAcks remembers the results of records that returned to the store while the sink
// still had them, behind a slow message of their key. The store hands those records out
// again. One that was delivered must not be resent: the copy would arrive after its
// successors, with a sequence number that marks it as new.
//
// The lease's next owner would resend them. Before the worker releases a lease, it
// therefore reconciles: it claims them once more and settles them without sending.
type lateAcks struct {
	results map[string]lateResult // by row
	search  reconciliation
	unsent  []*outrider.Record // for store.CommitParams.Unsent, oldest first

	// hiddenUntil is the time before which the store can withhold such a record, because the worker has postponed it.
	hiddenUntil time.Duration
}

type lateResult struct {
	key       string
	lane      int
	pos       position
	delivered bool // in order; otherwise it may have arrived, or arrived out of order
	receipt   string
}

// reconciliation is the state of the search for acknowledged records.
type reconciliation struct {
	active  bool
	kind    store.Kind // the store can return a record in either kind of claim
	found   bool       // the last claim had an acknowledged record
	more    bool       // the last claim had Claim.More
	pages   int        // claims that were followed up because of more
	retries int        // remaining Due polls: the head of a key may not be due yet
}

const (
	maxLateResults    = 10_000 // further records are sent twice
	maxReconcilePages = 100
	reconcileRetries  = 4
	// settleMargin covers the time until a postponement is committed, from which the store counts its delay.
	settleMargin = 250 * time.Millisecond
)

func newLateAcks() *lateAcks { return &lateAcks{results: map[string]lateResult{}} }

// record stores the result of a record that returns to the store. inOrder is false if an
// earlier record of its key has failed.
func (a *lateAcks) record(cl *activeClaim, i int, r *sink.Result, inOrder bool) {
	rec, delivered := cl.record(i), r.Status == sink.Delivered
	if !delivered {
		a.invalidateAfter(cl, i)
	}
	if rec.Key == "" || !delivered && r.Status != sink.Unknown || len(a.results) >= maxLateResults {
		return
	}
	a.results[rec.Row] = lateResult{rec.Key, rec.Lane, cl.position(i), inOrder && delivered, r.Receipt}
}

// withdraw has the next commit report that a returned record has not arrived.
func (a *lateAcks) withdraw(rec *outrider.Record) {
	a.unsent = append(a.unsent, &outrider.Record{Row: rec.Row, CreatedAt: rec.CreatedAt})
}

// withdrawn forgets the first n records of unsent, which have been committed.
func (a *lateAcks) withdrawn(n int) { a.unsent = a.unsent[n:] }

// invalidateAfter has the successors of a failed record resent, because they arrived out of order.
func (a *lateAcks) invalidateAfter(cl *activeClaim, i int) {
	key, pos := cl.record(i).Key, cl.position(i)
	for row, r := range a.results {
		if r.key == key && r.pos.after(pos) {
			r.delivered = false
			a.results[row] = r
		}
	}
}

// apply resolves an unsent record that was acknowledged late, and reports whether it did.
func (a *lateAcks) apply(cl *activeClaim, i int) bool {
	if len(a.results) == 0 {
		return false
	}
	r := a.results[cl.record(i).Row]
	if r.delivered {
		cl.markPublished(i, r.receipt)
		a.search.found = true
	}
	return r.delivered
}

// mayHaveArrived reports whether sending a row would be a redelivery.
func (a *lateAcks) mayHaveArrived(row string) bool {
	_, known := a.results[row]
	return known
}

// pending reports whether an acknowledgment has not been settled.
func (a *lateAcks) pending() bool {
	for _, r := range a.results {
		if r.delivered {
			return true
		}
	}
	return false
}

// settled forgets the records that a settlement has finished.
func (a *lateAcks) settled(cl *activeClaim, outcomes []store.Outcome) {
	if len(a.results) == 0 {
		return
	}
	for i := range outcomes {
		if s := outcomes[i].State; s == store.Published || s == store.Failed {
			delete(a.results, cl.record(i).Row)
		}
	}
}

// resume ends a reconciliation and forgets the records of other lanes.
func (a *lateAcks) resume(lanes store.LaneSet) {
	maps.DeleteFunc(a.results, func(_ string, r lateResult) bool { return !lanes.Has(r.lane) })
	a.search = reconciliation{}
}

func (a *lateAcks) reconciling() bool { return a.search.active }

// fetched records Claim.More of the latest claim.
func (a *lateAcks) fetched(more bool) { a.search.more = more }

// reconcileStep is what a reconciliation does next.
type reconcileStep uint8

const (
	reconcileFetch reconcileStep = iota
	reconcileWait                // until the next Due poll
	reconcileDone
)

// nextStep starts or continues a reconciliation. The worker calls it when it has no
// claims. dueAt is the time of the next Due poll.
func (a *lateAcks) nextStep(now, dueAt time.Duration) (reconcileStep, store.Kind) {
	s := &a.search
	switch {
	case !s.active:
		*s = reconciliation{active: true, kind: store.Due, retries: reconcileRetries}
	case s.found:
	case s.more && s.pages < maxReconcilePages:
		s.pages++
	case s.retries > 0 && now < dueAt:
		return reconcileWait, s.kind
	case s.retries > 0:
		s.retries--
	case s.kind == store.Due:
		s.kind = store.Fresh
	default:
		return reconcileDone, s.kind
	}
	s.found = false
	return reconcileFetch, s.kind
}
