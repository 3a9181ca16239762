package task

import (
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// Under a rate, a claim takes the tasks for one claim window, when those that wait need less than that.
	minClaimWindow, usualClaimWindow, maxClaimWindow = 50 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond
	// A task can be claimed up to maxHorizon before its start, or up to minHorizon if that would waste a shared slot.
	minHorizon, maxHorizon = 100 * time.Millisecond, time.Second
	// For maxIdle after a claim has found no task of a type, that type keeps no slots from the others.
	maxIdle = 250 * time.Millisecond
)

// situation is all that the size of a claim depends on. Its methods read no clock and take no lock, and only summarize changes it.
type situation struct {
	cfg       *Config
	now       time.Time
	claimTook time.Duration // the duration of the last claim
	total     census
	kinds     []kindState // in the order of their turns

	// pacesExactly reports that a task which waits for Config.Rate would also occupy a limit of other workers, or would start later
	// than its shared rate expects. All types then use a short window, because one with a longer window would take every start.
	pacesExactly bool
	// slotsForPrefetch are the slots that remain beside the claims of the kinds that do not prefetch.
	slotsForPrefetch int
}

// kindState is a kind at the time of a situation.
type kindState struct {
	*kind
	kindSlots
	backlogs   []backlog // one for each pacer
	held       bool      // its handler has an outage, or is throttled
	probing    bool      // its tasks are claimed singly, to test whether that has ended
	prefetches bool      // its tasks are claimed before they have slots; see situation.prefetches

	// leaves is how many slots it must leave to the kinds of its own or a higher priority. A task that is claimed ahead
	// leaves each its share. Other tasks leave it only to the types with a rate.
	leaves keptSlots
}

// keptSlots are the unused parts of the shares of some kinds; see situation.shareOf.
type keptSlots struct{ all, withRate int }

// summarize computes the sums over all kinds, so that the plan for each takes constant time.
func (s *situation) summarize() {
	s.slotsForPrefetch = s.cfg.Concurrency
	for i := range s.kinds {
		k := &s.kinds[i]
		if !k.prefetches {
			s.slotsForPrefetch -= k.count.claims()
		}
		if s.cfg.Rate > 0 && (s.cfg.SharedRate > 0 || k.SharedRate > s.cfg.Rate || k.countsClaims()) {
			s.pacesExactly = true
		}
	}
	var sum keptSlots
	upTo := map[int]keptSlots{} // the sum for a priority and all higher ones
	own := make([]keptSlots, len(s.kinds))
	for i := range s.kinds {
		k := &s.kinds[i]
		own[i].all = max(0, s.shareOf(k)-k.count.claims())
		if k.SharedRate > 0 && k.idleAt.IsZero() {
			own[i].withRate = own[i].all
		}
		sum.all += own[i].all
		sum.withRate += own[i].withRate
		upTo[k.Priority] = sum
	}
	for i := range s.kinds {
		kept := upTo[s.kinds[i].Priority]
		s.kinds[i].leaves = keptSlots{kept.all - own[i].all, kept.withRate - own[i].withRate}
	}
}

// bound is the most tasks that a limit allows, and the reason why a further task would then wait.
type bound struct {
	tasks int
	wait  Wait
}

func (b *bound) lower(tasks int, wait Wait) {
	if tasks < b.tasks {
		*b = bound{tasks, wait}
	}
}

// claimPlan is the decision about one kind.
type claimPlan struct {
	size  bound // of the tasks of this kind; if it allows none, the kind is not asked
	room  bound // of the tasks of all kinds, up to the last of this one
	ahead int   // how many claims beyond its slots the worker can then hold

	retryAt time.Time // when the size can change without an event, or zero
	full    bool      // the kind may have tasks, but the worker has no room for them
	kept    bool      // the size is smaller because other kinds keep slots
}

// claimSize decides how many tasks to claim of a kind. full lists the earlier kinds whose plans were full.
//
// A claim costs a transaction, so it should be large. But a claimed task is hidden from other workers, and a crash uses
// its attempt, so a claim takes only what can start soon. The type's own limits bound the number of its tasks:
//
//   - What remains of its Concurrency. Nothing remains while the type is held, or the store has told it to wait.
//   - Under its rate, the starts of one claim window, once the waiting tasks are about to run out.
//
// The worker's limits bound the tasks of all types in the claim together:
//
//   - The free slots, without those that other types keep; see shareOf.
//   - Under each of the worker's rates, the starts of one claim window.
//
// For example, a worker with 10 slots runs 4 tasks, and has two types of the same priority. If both have a backlog, each gets
// 3 tasks. If the first has a rate of 10/s, it gets 2 and the second 4, and it gets more when these 2 have nearly started.
func (s *situation) claimSize(k *kindState, full []*kindState) claimPlan {
	if k.held {
		return claimPlan{size: bound{wait: Wait{Reason: store.WaitHeld, OfType: true}}}
	}
	plan := claimPlan{ahead: s.ahead(k), room: bound{tasks: math.MaxInt}}
	plan.size = bound{k.Concurrency + plan.ahead - k.count.claims(), s.slotsWait(k, k.Concurrency < s.cfg.Concurrency)}
	if plan.size.tasks <= 0 {
		return claimPlan{size: bound{wait: plan.size.wait}}
	}
	for _, b := range k.backlogs {
		window, lead := s.pacing(k, b)
		if b.needed >= lead {
			return claimPlan{size: bound{wait: b.pacer.wait()}, retryAt: s.now.Add(max(b.first, b.needed-lead, time.Millisecond))}
		}
		starts := 1 + int((window-1)/max(1, b.pacer.every))
		if b.pacer.ofType {
			plan.size.lower(starts, b.pacer.wait())
		} else {
			plan.room.lower(starts, b.pacer.wait())
		}
	}
	free, kept := s.freeFor(k, plan.ahead)
	noSlot := bound{wait: s.slotsWait(k, false)}
	switch {
	case k.notBefore.After(s.now):
		return claimPlan{size: bound{wait: k.postponed}, retryAt: k.notBefore}
	case slices.ContainsFunc(full, k.follows):
		return claimPlan{size: noSlot}
	case free <= 0 && s.recentlyIdle(k): // it must not keep other types from the next free slot yet
		return claimPlan{size: noSlot, kept: kept > 0, retryAt: k.idleAt.Add(maxIdle)}
	case free <= 0:
		return claimPlan{size: noSlot, kept: kept > 0, full: true}
	}
	plan.kept = kept > 0
	plan.room.lower(free, noSlot.wait)
	return plan
}

// slotsWait returns the reason of a kind that gets no slot, of its own or of the worker. A task
// that waits for its start or for Config.Every occupies a slot too, and its wait is then the cause.
func (s *situation) slotsWait(k *kindState, ofType bool) Wait {
	switch {
	case k.delayedBy.Reason != "" && (k.count[paced] > 0 || !ofType && !k.delayedBy.OfType && s.total[paced] > 0):
		return k.delayedBy
	case !ofType && s.stillLimited(k):
		return k.limited.Wait
	case s.total[resting] > 0:
		return Wait{Reason: store.WaitEvery}
	}
	return Wait{Reason: store.WaitConcurrency, OfType: ofType}
}

// stillLimited reports whether kind.limited applies. Shared slots stay full at least while the kind's own tasks are running.
func (s *situation) stillLimited(k *kindState) bool {
	return s.now.Before(k.limited.expires) || k.limited.Reason == store.WaitSharedConcurrency && k.count.claims() > 0
}

// follows reports whether a kind must wait for one whose turn came first, but which had no room.
func (k *kindState) follows(first *kindState) bool {
	return first.Priority > k.Priority || first.prefetches && k.prefetches
}

func (s *situation) recentlyIdle(k *kindState) bool { return s.now.Sub(k.idleAt) < maxIdle }

// horizon returns how long before its start under a shared rate a task can be claimed.
//
// A long horizon keeps a rate fully used while the database stalls, and serves the workers in the order in which they ask. But a
// claimed task counts toward SharedConcurrency. With a horizon of a second, three workers would keep 3 of 4 shared slots for a
// type that starts four short tasks a second. Workers that share these slots therefore claim just in time. They do so for all their
// types, because a type with a longer horizon would reserve every start.
func (s *situation) horizon() time.Duration {
	if s.cfg.SharedConcurrency == 0 {
		return maxHorizon
	}
	return min(max(minHorizon, 4*s.claimTook), maxHorizon)
}

// pacing returns the claim window under one rate, and how short its backlog must be for a claim.
//
// At 100 tasks a second, a worker usually claims 20 tasks whenever fewer than 20 are waiting. The window is shorter where waiting
// tasks keep something from others: the slots of other types, or the shared limits of other workers. It is longer if claims
// are slow, because the next claim must end before the waiting tasks have started.
func (s *situation) pacing(k *kindState, b backlog) (window, lead time.Duration) {
	p := b.pacer
	exact := s.pacesExactly && (p.ofType || !p.shared)
	switch window = usualClaimWindow; {
	case exact:
		window = minClaimWindow
	case p.ofType: // its tasks wait for up to three windows, and must not occupy the slots of other types
		window = min(window, time.Duration(s.equalShare())*min(p.every, window)/3)
	}
	switch window = min(max(window, minClaimWindow, 4*s.claimTook), maxClaimWindow); {
	case exact && len(k.limits.Rates) > 0: // the pacer delays the later tasks of a claim beyond their shared starts, by up to one window
		return minClaimWindow, window
	case !exact && !p.ofType && b.tasks == 0: // no other task can use the slot meanwhile
		return window, maxHorizon
	case p.ofType && s.cfg.SharedRate > 0: // the other types would otherwise reserve the starts that this one needs
		return window, 2 * window
	}
	return window, window
}

// ahead returns how many claims beyond its slots the worker can hold after a claim of a kind: as many as
// will probably start in half of maxSlotWait.
func (s *situation) ahead(k *kindState) int {
	if !k.prefetches || k.probing {
		return 0
	}
	slots := max(0, min(s.slotsForPrefetch-k.leaves.all, k.Concurrency))
	return int(min(float64(s.cfg.Prefetch), float64(slots)*float64(maxSlotWait/2)/float64(k.took)))
}

// freeSlots returns how many further tasks of a kind would get a slot at once.
func (s *situation) freeSlots(k *kindState) int {
	return min(s.cfg.Concurrency-s.total.occupied(), k.Concurrency-k.count.occupied())
}

// freeFor returns how many tasks the worker can accept from a claim with a kind, and how many slots it keeps for other kinds
// instead. A kind always gets an equal share, and one with fast handlers keeps none, because it soon frees its slots.
func (s *situation) freeFor(k *kindState, ahead int) (free, kept int) {
	free = s.cfg.Concurrency + ahead - s.total.claims()
	leaves := k.leaves.all
	if ahead == 0 {
		free = min(s.slotsForPrefetch, s.cfg.Concurrency-s.total.occupied(), free+s.cfg.Prefetch)
		leaves = k.leaves.withRate
	}
	if slow := k.took == 0 || k.took > minClaimWindow; slow || ahead > 0 {
		own := max(0, s.equalShare()-k.count.claims())
		kept = min(leaves, max(0, free-own))
	}
	return free - kept, kept
}

// shareOf returns how many slots a kind can expect although it has not claimed tasks for them.
//
// Turns alone would starve two kinds of types. One that does not prefetch needs a free slot at the time of its claim, and
// prefetched tasks take each at once. One with a rate claims a task only shortly before its start, and slow handlers would take
// every slot in between. Each therefore keeps what it needs, up to an equal share. The price is that these slots can be idle.
func (s *situation) shareOf(k *kindState) int {
	equal := min(s.equalShare(), k.Concurrency)
	switch {
	case k.prefetches, k.failing, k.held, k.notBefore.Sub(s.now) > maxHorizon:
		return 0
	case s.recentlyIdle(k):
		return k.count.claims() // its groups may be full
	case !k.idleAt.IsZero():
		return max(1, k.count.claims()) // a claim needs a free slot
	case k.SharedRate == 0:
		return equal
	case k.backlogs[0].needed > maxHorizon:
		return 0
	}
	window, _ := s.pacing(k, k.backlogs[0])
	return int(min(float64(equal), math.Ceil(k.SharedRate*(k.took+window).Seconds())))
}

func (s *situation) equalShare() int { return max(1, s.cfg.Concurrency/len(s.kinds)) }
