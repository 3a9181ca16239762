package relay

import (
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// claimQueue holds the claims of one lease. It decides whether there is room for another,
// and in which order they are started, sent and settled.
type claimQueue struct {
	limit int // Config.InFlightClaims
	extra int // further small claims, early in an outage

	fresh    []*activeClaim // in order, until their first settlement
	due      *activeClaim
	detached []*activeClaim // settled, except for their detached records
	dueFirst bool           // Fresh and Due claims take turns to be sent
	stale    bool           // the unstarted claims must be forgotten, as after a refused start

	spare   []*activeClaim
	scratch []*activeClaim // the result of all
}

// add appends a fetched claim.
func (q *claimQueue) add(c *store.Claim, seq int64, s share) *activeClaim {
	var cl *activeClaim
	if n := len(q.spare); n > 0 {
		cl, q.spare = q.spare[n-1], q.spare[:n-1]
	} else {
		cl = newActiveClaim()
	}
	cl.load(c, seq, s)
	if c.Kind == store.Due {
		q.due = cl
	} else {
		q.fresh = append(q.fresh, cl)
	}
	q.retryStalled()
	return cl
}

func (q *claimQueue) remove(cl *activeClaim) {
	if q.due == cl {
		q.due = nil
	} else if i := slices.Index(q.fresh, cl); i >= 0 {
		q.fresh = slices.Delete(q.fresh, i, i+1)
	} else if i := slices.Index(q.detached, cl); i >= 0 {
		q.detached = slices.Delete(q.detached, i, i+1)
	}
}

// keepDetached keeps a settled claim until its detached records are settled too.
func (q *claimQueue) keepDetached(cl *activeClaim) {
	q.remove(cl)
	q.detached = append(q.detached, cl)
}

// recycle keeps the buffers of a removed claim. No call may still refer to it.
func (q *claimQueue) recycle(cl *activeClaim) {
	cl.reset()
	if len(q.spare) <= q.limit {
		q.spare = append(q.spare, cl)
	}
}

// all returns the detached claims, the Fresh claims in order, and the Due claim. The next
// call overwrites the result.
func (q *claimQueue) all() []*activeClaim {
	q.scratch = append(append(q.scratch[:0], q.detached...), q.fresh...)
	if q.due != nil {
		q.scratch = append(q.scratch, q.due)
	}
	return q.scratch
}

// heads returns the claims that are settled next, one of each kind. Either can be nil.
func (q *claimQueue) heads() [2]*activeClaim {
	if len(q.fresh) == 0 {
		return [2]*activeClaim{nil, q.due}
	}
	return [2]*activeClaim{q.fresh[0], q.due}
}

func (q *claimQueue) empty() bool { return len(q.fresh)+len(q.detached) == 0 && q.due == nil }

// events counts the records of all claims.
func (q *claimQueue) events() int {
	n := 0
	for _, cl := range q.all() {
		n += len(cl.claim.Records)
	}
	return n
}

// detachedRecords counts the records that settled claims are waiting for.
func (q *claimQueue) detachedRecords() int {
	n := 0
	for _, cl := range q.detached {
		n += cl.detached
	}
	return n
}

// oldestSeq returns the lowest seq among the claims that have not been settled.
func (q *claimQueue) oldestSeq() int64 {
	oldest := int64(math.MaxInt64)
	for _, cl := range q.heads() {
		if cl != nil {
			oldest = min(oldest, cl.seq)
		}
	}
	return oldest
}

func (q *claimQueue) hasExclusive() bool {
	return slices.ContainsFunc(q.all(), (*activeClaim).exclusive)
}

// hasBacklog reports whether the latest Fresh claim left more events in the store.
func (q *claimQueue) hasBacklog() bool {
	return len(q.fresh) > 0 && q.fresh[len(q.fresh)-1].claim.More
}

// hasFreshRoom reports whether another Fresh claim may be fetched. Claims that only await
// settlement do not count. One claim is prefetched, but only under a backlog: otherwise it
// would be read before the next events have arrived. For that reason, a finished claim behind
// an unfinished one counts then, because it keeps the next from starting.
func (q *claimQueue) hasFreshRoom() bool {
	limit, open := q.limit+q.extra, 0
	for _, cl := range q.fresh {
		if cl.stage < stageSettling && !cl.settleable() || open > 0 && !q.hasBacklog() {
			open++
		}
	}
	if !q.hasBacklog() {
		limit--
	}
	return open < limit && len(q.fresh) <= limit+1
}

// maxStarted returns how many Fresh claims may have started.
func (q *claimQueue) maxStarted() int { return q.limit - 1 + q.extra }

// lastFetchedAt returns when the latest Fresh claim was fetched. There must be one.
func (q *claimQueue) lastFetchedAt() time.Duration { return q.fresh[len(q.fresh)-1].fetchedAt }

func (q *claimQueue) hasDueRoom() bool { return q.due == nil }

// canStartFresh reports whether a new Fresh claim could start before any claim is settled.
func (q *claimQueue) canStartFresh() bool { return len(q.fresh) < q.maxStarted() && !q.hasExclusive() }

// canAdvance reports whether a commit could start a Fresh claim that has not been fetched yet.
func (q *claimQueue) canAdvance(c *commit) bool {
	return len(q.fresh)-len(c.first) < q.maxStarted() && !q.hasUnstarted()
}

// hasUnstarted reports whether the start of some claim has not been committed yet.
func (q *claimQueue) hasUnstarted() bool {
	return slices.ContainsFunc(q.all(), func(cl *activeClaim) bool { return cl.stage < stageStarted })
}

// compatible reports whether a claim may start concurrently with the claims that have
// started, and with those that start in the same commit.
func (q *claimQueue) compatible(cl *activeClaim, starting []*activeClaim) bool {
	for _, other := range q.all() {
		active := other.stage != stageFetched && !other.released || slices.Contains(starting, other)
		if other != cl && active && (cl.exclusive() || other.exclusive()) {
			return false
		}
	}
	return true
}

// addSettlements adds everything that can be settled to a commit. Fresh claims are settled in order.
func (q *claimQueue) addSettlements(c *commit) {
	for _, cl := range q.fresh {
		if !cl.settleable() {
			break
		}
		c.addFirstSettlement(cl)
	}
	if q.due != nil && q.due.settleable() {
		c.addFirstSettlement(q.due)
	}
	for _, cl := range q.detached {
		if len(cl.lateOutcomes) > 0 {
			c.addLateSettlement(cl)
		}
	}
}

// addStarts adds the fetched claims that fit the limit and that mayStart accepts. It must
// follow addSettlements, because the claims that a commit settles do not count.
func (q *claimQueue) addStarts(c *commit, mayStart func(*activeClaim, *commit) bool) {
	open := 0
	for _, cl := range q.fresh {
		if cl.stage != stageFetched && cl.stage < stageSettling && !slices.Contains(c.first, cl) {
			open++
		}
	}
	for _, cl := range q.fresh {
		if cl.stage != stageFetched {
			continue
		}
		if open >= q.maxStarted() || !mayStart(cl, c) {
			break
		}
		c.addStart(cl)
		open++
		if cl.exclusive() {
			return
		}
	}
	if cl := q.due; cl != nil && cl.stage == stageFetched && mayStart(cl, c) {
		c.addStart(cl)
	}
}

// refused returns claims whose start was refused to the fetched stage, from which they are forgotten.
func (q *claimQueue) refused(starts []*activeClaim) {
	for _, cl := range starts {
		cl.stage = stageFetched
	}
	q.stale = true
}

// forgetLargerThan has the unstarted claims forgotten if one has more than n records.
func (q *claimQueue) forgetLargerThan(n int) {
	q.stale = q.stale || slices.ContainsFunc(q.fresh, func(cl *activeClaim) bool { return cl.stage == stageFetched && len(cl.state) > n })
}

// removeUnstarted removes and returns the claims of a kind that were only fetched, in order.
func (q *claimQueue) removeUnstarted(kind store.Kind) (removed []*activeClaim) {
	if kind == store.Due {
		if q.due != nil && q.due.stage == stageFetched {
			removed, q.due = []*activeClaim{q.due}, nil
		}
		return removed
	}
	if i := slices.IndexFunc(q.fresh, func(cl *activeClaim) bool { return cl.stage == stageFetched }); i >= 0 {
		removed, q.fresh = slices.Clone(q.fresh[i:]), q.fresh[:i]
	}
	return removed
}

// removeRecoverable removes and returns the started claims that a stopping worker need
// not settle. The lease's next owner recovers them. A Fresh claim stays if keepFresh is set
// or a later one must be settled, because Fresh claims are settled in order.
func (q *claimQueue) removeRecoverable(keepFresh bool) (removed []*activeClaim) {
	for _, cl := range slices.Backward(q.fresh) {
		if cl.stage >= stageStarted && (keepFresh || cl.needsSettlement()) {
			break
		}
		if cl.stage == stageStarted {
			removed = append(removed, cl)
		}
	}
	if cl := q.due; cl != nil && cl.stage == stageStarted && !cl.needsSettlement() {
		removed = append(removed, cl)
	}
	for _, cl := range removed {
		q.remove(cl)
	}
	return removed
}

func sendable(cl *activeClaim) bool {
	return cl != nil && cl.stage == stageStarted && cl.unsent > 0 && !cl.stalled
}

// nextFresh returns the first Fresh claim that may have something to send, or nil. Later
// claims wait for it, so that they overtake none of its keys.
func (q *claimQueue) nextFresh() *activeClaim {
	if i := slices.IndexFunc(q.fresh, sendable); i >= 0 {
		return q.fresh[i]
	}
	return nil
}

// nextToSend returns the claims to try, in order of preference. Either can be nil.
func (q *claimQueue) nextToSend() (first, second *activeClaim) {
	first = q.nextFresh()
	if sendable(q.due) {
		second = q.due
	}
	if q.dueFirst {
		return second, first
	}
	return first, second
}

// sent gives the next turn to the other kind of claim.
func (q *claimQueue) sent(cl *activeClaim) { q.dueFirst = cl.claim.Kind == store.Fresh }

// stall excludes a claim from nextToSend until retryStalled.
func (q *claimQueue) stall(cl *activeClaim) { cl.stalled = true }

func (q *claimQueue) stallAll() { q.setStalled(true) }

// retryStalled must follow every change that can make a record sendable.
func (q *claimQueue) retryStalled() { q.setStalled(false) }

func (q *claimQueue) setStalled(stalled bool) {
	for _, cl := range q.fresh {
		cl.stalled = stalled
	}
	if q.due != nil {
		q.due.stalled = stalled
	}
}
