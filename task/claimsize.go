package task

import (
	"math"
	"slices"
	"time"
)

const (
	// Under a rate, a claim takes the tasks for one claim window, when those that wait need less than that.
	minClaimWindow, usualClaimWindow, maxClaimWindow = 50 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond
	// A task can be claimed up to maxHorizon before its start, or up to minHorizon if that would waste a shared slot.
	minHorizon, maxHorizon = 100 * time.Millisecond, time.Second
	// A type without tasks lets the types with successes go first for as long as idleClaims claims take, but at most for maxIdle.
	idleClaims, maxIdle = 20, 250 * time.Millisecond
)

// situation is all that the size of a claim depends on. Its methods read no clock, take no lock and change nothing.
type situation struct {
	cfg       *Config
	now       time.Time
	claimTook time.Duration // the duration of the last claim
	total     census
	kinds     []kindState // in the order of their turns
}

// kindState is a kind at the time of a situation.
type kindState struct {
	*kind
	kindSlots
	backlogs   []backlog // one for each pacer
	held       bool      // its handler has an outage, or is throttled
	probing    bool      // its tasks are claimed singly, to test whether that has ended
	prefetches bool      // its tasks are claimed before they have slots; see situation.prefetches
}

// claimPlan is the decision about one kind.
type claimPlan struct {
	size  int // the most tasks to claim; if it is 0, the kind is not asked
	ahead int // how many claims beyond its slots the worker can then hold

	retryAt time.Time // when the size can change without an event, or zero
	rate    *backlog  // the rate for which the kind waits, or nil
	full    bool      // the kind may have tasks, but the worker has no room for them
	kept    bool      // the size is smaller because other kinds keep slots
}

// claimSize decides how many tasks to claim of the kind at index i. full lists the earlier kinds whose plans were full.
//
// A claim costs a transaction, so it should be large. But a claimed task is hidden from other workers, and a crash uses
// its attempt, so a claim takes only what can start soon. The size is the least of these:
//
//   - What remains of the type's Concurrency. Nothing remains while the type is held, or the store has told it to wait.
//   - Under each rate, the starts of one claim window, once the waiting tasks are about to run out.
//   - The worker's free slots, without those that other types keep; see shareOf.
//   - An equal part of the slots, if types of the same priority follow in this round.
//
// For example, a worker with 10 slots runs 4 tasks, and has two types of the same priority. The first type gets 5 tasks, although
// 6 slots are free. If it has a rate of 10/s, it gets 2, and its next claim comes when these have nearly started.
func (s *situation) claimSize(i int, full []*kindState) claimPlan {
	k := &s.kinds[i]
	plan := claimPlan{ahead: s.ahead(k)}
	room := k.Concurrency + plan.ahead - k.count.claims()
	if room <= 0 || k.held {
		return plan
	}
	for rate, b := range k.backlogs {
		window, lead := s.pacing(k, b)
		if b.needed >= lead {
			return claimPlan{rate: &k.backlogs[rate], retryAt: s.now.Add(max(b.first, b.needed-lead, time.Millisecond))}
		}
		room = min(room, 1+int((window-1)/max(1, b.pacer.every)))
	}
	if slices.ContainsFunc(full, k.follows) {
		return plan
	}
	if k.notBefore.After(s.now) {
		return claimPlan{retryAt: k.notBefore}
	}
	free, kept := s.freeFor(k, plan.ahead)
	switch plan.kept = kept > 0; {
	case free <= 0 && s.recentlyIdle(k): // it must not keep other types from the next free slot yet
		plan.retryAt = k.idleAt.Add(maxIdle)
	case free <= 0:
		plan.full = true
	case s.givesWay(k):
		plan.retryAt = s.now
	default:
		sharing := 1
		for i+sharing < len(s.kinds) && s.kinds[i+sharing].Priority == k.Priority {
			sharing++
		}
		plan.size = min(room, free, max(1, (s.cfg.Concurrency+plan.ahead)/sharing))
	}
	return plan
}

// follows reports whether a kind must wait for one whose turn came first, but which had no room.
func (k *kindState) follows(first *kindState) bool {
	return first.Priority > k.Priority || first.prefetches && k.prefetches
}

func (s *situation) recentlyIdle(k *kindState) bool { return s.now.Sub(k.idleAt) < maxIdle }

// givesWay reports whether the claim of a kind would probably record the successes without claiming
// anything, whereas that of another kind with the same priority would do both.
func (s *situation) givesWay(k *kindState) bool {
	return s.now.Sub(k.idleAt) < min(idleClaims*s.claimTook, maxIdle) && slices.ContainsFunc(s.kinds, func(other kindState) bool {
		return other.count[offered] > 0 && other.Priority == k.Priority && other.idleAt.IsZero()
	})
}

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
	exact := s.pacesExactly() && (p.ofType || !p.shared)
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

// pacesExactly reports whether a task that waits for Config.Rate would also occupy a limit of other workers, or would start later
// than its shared rate expects. All types then use a short window, because one with a longer window would take every start.
func (s *situation) pacesExactly() bool {
	return s.cfg.Rate > 0 && slices.ContainsFunc(s.kinds, func(k kindState) bool {
		return s.cfg.SharedRate > 0 || k.SharedRate > s.cfg.Rate || k.countsClaims()
	})
}

// ahead returns how many claims beyond its slots the worker can hold after a claim of a kind: as many as
// will probably start in half of maxSlotWait.
func (s *situation) ahead(k *kindState) int {
	if !k.prefetches || k.probing {
		return 0
	}
	slots := max(0, min(s.slotsForPrefetch()-s.keptFrom(k, true), k.Concurrency))
	return int(min(float64(s.cfg.Prefetch), float64(slots)*float64(maxSlotWait/2)/float64(k.took)))
}

// slotsForPrefetch returns the slots that remain beside the claims of the kinds that do not prefetch.
func (s *situation) slotsForPrefetch() int {
	slots := s.cfg.Concurrency
	for i := range s.kinds {
		if k := &s.kinds[i]; !k.prefetches {
			slots -= k.count.claims()
		}
	}
	return slots
}

// freeSlots returns how many further tasks of a kind would get a slot at once.
func (s *situation) freeSlots(k *kindState) int {
	return min(s.cfg.Concurrency-s.total.occupied(), k.Concurrency-k.count.occupied())
}

// freeFor returns how many tasks of a kind the worker can accept, and how many slots it keeps for other kinds instead.
// A kind always gets an equal share, and one with fast handlers keeps none, because it soon frees its slots.
func (s *situation) freeFor(k *kindState, ahead int) (free, kept int) {
	free = s.cfg.Concurrency + ahead - s.total.claims()
	if ahead == 0 {
		free = min(s.slotsForPrefetch(), s.freeSlots(k), free+s.cfg.Prefetch)
	}
	if slow := k.took == 0 || k.took > minClaimWindow; slow || ahead > 0 {
		own := max(0, s.equalShare()-k.count.claims())
		kept = min(s.keptFrom(k, ahead > 0), max(0, free-own))
	}
	return free - kept, kept
}

// keptFrom returns how many slots a kind must leave to the others. A task that is claimed ahead leaves each its share.
// Other tasks leave it only to the types with a rate.
func (s *situation) keptFrom(k *kindState, ahead bool) (n int) {
	for i := range s.kinds {
		if other := &s.kinds[i]; k.respects(other.kind) && (ahead || other.SharedRate > 0 && other.idleAt.IsZero()) {
			n += max(0, s.shareOf(other)-other.count.claims())
		}
	}
	return n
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
