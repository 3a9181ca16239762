package relay

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/store"
)

const (
	defaultSafetyPoll = time.Second
	maxCostlyPoll     = time.Minute

	// These limit the events whose read is postponed; see fetchSchedule.postpone.
	maxPostponement    = time.Second
	maxPostponedEvents = 100
	maxPostponedBytes  = 256 << 10
)

// fetch is one call of Session.Claim.
type fetch struct {
	kind        store.Kind
	seq         int64
	share       share
	keyShare    int
	settlements int  // fetchSchedule.settlements when it began
	tentative   bool // see store.ClaimParams
	// commit is set if the same call also commits these settlements; see store.StreamSession.
	commit *commit

	// Set by storeClient.
	began    time.Duration
	cancel   context.CancelFunc
	claim    *store.Claim
	err      error
	took     time.Duration
	timedOut bool
	started  bool // commit includes the start of the claim
}

// fetchSchedule decides when a worker asks the store for a claim, and for which kind:
// Fresh (new events) or Due (retries, delayed events and unblocked keys).
type fetchSchedule struct {
	cfg     *Config
	watched bool             // the store announces new events, so polling is only a fallback
	follows [2]*idle.Silence // by store.Kind

	current     *fetch // in progress; a lease has at most one
	lastSeq     int64
	settlements int             // commits that settled something
	kinds       [2]kindSchedule // by store.Kind

	pollInterval time.Duration // of Fresh polls
	fastDueUntil time.Duration // see dueInterval

	fixedSafetyPoll bool          // costlyInterval does not apply
	quietSince      time.Duration // the end of the last Fresh fetch that was not an empty poll

	silenceEnded <-chan struct{} // nil unless a poll has been postponed; see idleInterval

	postponed      share         // the unselected events that were announced since the last Fresh fetch began
	postponedUntil time.Duration // when they are read at the latest; 0: there was no such announcement

	lastWasDue bool // the last fetch was Due
	dueEmpty   bool // the last fetch was Due and found nothing
	overBudget bool // the budget has refused a fetch since the last Fresh one
	recovering bool // more crash-recovery batches follow
	caughtUp   bool // Claim.Steady of the last Fresh fetch
}

// kindSchedule is the state of one kind of claim. One kind can fail alone, for example
// when a table is unreadable.
type kindSchedule struct {
	wanted       bool
	requested    bool          // request was called since the last successful fetch
	awaitsSettle bool          // Claim.Waits of the last claim
	pollAt       time.Duration // when it becomes wanted
	retryAt      time.Duration // the end of the backoff after an error
	failures     int           // consecutive
}

func newFetchSchedule(cfg *Config, watched bool) *fetchSchedule {
	s := &fetchSchedule{cfg: cfg, watched: watched, pollInterval: cfg.PollMin}
	s.request(store.Fresh)
	s.request(store.Due)
	return s
}

// request asks for a fetch as soon as possible.
func (s *fetchSchedule) request(kind store.Kind) {
	s.kinds[kind].wanted = true
	s.kinds[kind].requested = true
}

// requestDueBy asks for a Due fetch no later than t.
func (s *fetchSchedule) requestDueBy(t time.Duration) {
	if k := &s.kinds[store.Due]; k.pollAt == 0 || t < k.pollAt {
		k.pollAt = t
	}
}

// postpone schedules the read of new events that the destination does not select.
//
// Any Fresh fetch includes them, so they often need no commit of their own. They appear as pending
// until then, which maxPostponement limits. A short DuePoll shortens that time, because it asks for
// prompt changes of state, as tests do. The limits on their size keep them from delaying the next
// selected event, whose claim must read them first.
func (s *fetchSchedule) postpone(size share, now time.Duration) {
	if s.postponedUntil == 0 {
		s.postponedUntil = now + min(maxPostponement, 2*s.cfg.DuePoll)
	}
	s.postponed = s.postponed.plus(size)
	if s.postponed.records >= maxPostponedEvents || s.postponed.bytes >= maxPostponedBytes {
		s.request(store.Fresh)
	}
}

// hasPostponed reports whether some announced events wait for the next Fresh fetch.
func (s *fetchSchedule) hasPostponed() bool { return s.postponed.records > 0 }

func (s *fetchSchedule) wants(kind store.Kind) bool { return s.kinds[kind].wanted }

func (s *fetchSchedule) nextDuePoll() time.Duration { return s.kinds[store.Due].pollAt }

func (s *fetchSchedule) busy() bool { return s.current != nil }

// fetchingFresh reports whether a Fresh fetch is in progress.
func (s *fetchSchedule) fetchingFresh() bool { return s.busy() && s.current.kind == store.Fresh }

// freshNeedsSettlement reports whether new events cannot be fetched until a claim is settled.
func (s *fetchSchedule) freshNeedsSettlement() bool {
	return s.overBudget || s.kinds[store.Fresh].awaitsSettle
}

// needsSettlement reports whether a fetch of either kind waits for a settlement.
func (s *fetchSchedule) needsSettlement() bool {
	return s.freshNeedsSettlement() || s.kinds[store.Due].awaitsSettle
}

// oldestSeq returns the lowest seq that a claim can have if it has not arrived yet.
func (s *fetchSchedule) oldestSeq() int64 {
	if s.busy() {
		return s.current.seq
	}
	return s.lastSeq + 1
}

// poll requests a fetch if its poll time has come, or the end of a postponement. Otherwise it returns that time.
func (s *fetchSchedule) poll(kind store.Kind, now time.Duration) (fired bool, at time.Duration) {
	k := &s.kinds[kind]
	next := alarm{at: k.pollAt}
	if kind == store.Fresh {
		next.set(s.postponedUntil)
	}
	if next.at == 0 || k.wanted {
		return false, 0
	}
	if now < next.at {
		return false, next.at
	}
	k.wanted, k.pollAt = true, 0
	return true, 0
}

// next chooses the kind to fetch now, among those that the worker has room for. retryAt is
// when the backoff of a wanted kind ends.
func (s *fetchSchedule) next(now time.Duration, freshRoom, dueRoom bool) (kind store.Kind, ok bool, retryAt time.Duration) {
	var retry alarm
	ready := func(k *kindSchedule, room bool) bool {
		if k.wanted && room && now < k.retryAt {
			retry.set(k.retryAt)
		}
		return k.wanted && room && now >= k.retryAt
	}
	fresh, due := ready(&s.kinds[store.Fresh], freshRoom), ready(&s.kinds[store.Due], dueRoom)
	// Due normally goes first: a lease has only one Due claim, and fetches Fresh ones while
	// it is open. Fresh goes first where it could starve: during crash recovery, whose
	// exclusive batches would wait for every probe of a Due claim; after an empty Due claim
	// that reported more; and when the budget has room for only one claim.
	freshFirst := s.recovering || s.dueEmpty || s.overBudget && s.lastWasDue
	if fresh && (freshFirst || !due) {
		return store.Fresh, true, retry.at
	}
	return store.Due, due, retry.at
}

// budgetRefused records that the chosen fetch could not begin.
func (s *fetchSchedule) budgetRefused() { s.overBudget = true }

// begin records the start of a fetch.
func (s *fetchSchedule) begin(kind store.Kind, reserved share) *fetch {
	s.lastSeq++
	s.current = &fetch{kind: kind, seq: s.lastSeq, share: reserved, settlements: s.settlements}
	s.kinds[kind].wanted, s.kinds[kind].pollAt = false, 0
	s.dueEmpty, s.lastWasDue = false, kind == store.Due
	if kind == store.Fresh {
		s.overBudget = false
		s.postponed, s.postponedUntil = share{}, 0
	}
	return s.current
}

// failed schedules another attempt, with exponential backoff.
func (s *fetchSchedule) failed(f *fetch, now time.Duration) {
	s.current = nil
	k := &s.kinds[f.kind]
	k.wanted, k.retryAt = true, now+s.cfg.random.Jitter(doubled(50*time.Millisecond, 5*time.Second, k.failures))
	k.failures++
	s.caughtUp = false
}

// succeeded schedules the next fetch. It reports whether this one ended a series of errors.
func (s *fetchSchedule) succeeded(f *fetch, now time.Duration) (recovered bool) {
	s.current = nil
	c, k := f.claim, &s.kinds[f.kind]
	recovered, k.failures, k.awaitsSettle = k.failures > 0, 0, c.Waits
	// The settlement that the store waits for may have been committed during the fetch.
	again := c.More || c.Waits && s.settlements != f.settlements
	k.wanted = k.wanted || again
	if f.kind == store.Fresh && (k.requested || len(c.Records) > 0) {
		s.quietSince = now
	}
	k.requested = false
	if f.kind == store.Due {
		s.dueEmpty = len(c.Records) == 0
		delay := s.dueInterval(c, now)
		if c.NextDue > 0 {
			delay = min(delay, c.NextDue)
		}
		s.requestDueBy(now + delay)
		return recovered
	}
	s.recovering, s.caughtUp = c.Exclusive && c.More, c.Steady
	if len(c.Records) == 0 && c.NextDue > 0 { // no settlement will request it
		s.request(store.Due)
	}
	k.pollAt = now + max(s.freshInterval(f, again), s.costlyInterval(c, now))
	return recovered
}

// freshInterval returns the delay of the next Fresh poll.
func (s *fetchSchedule) freshInterval(f *fetch, again bool) time.Duration {
	switch {
	case again:
	case s.watched: // slow fetches use at most a tenth of the time
		return max(s.idleInterval(store.Fresh, s.cfg.SafetyPoll), min(9*f.took, 10*time.Second))
	case len(f.claim.Records) > 0:
		s.pollInterval = s.cfg.PollMin
	default:
		s.pollInterval = min(2*s.pollInterval, s.cfg.PollMax)
	}
	return s.pollInterval
}

// costlyInterval returns the least delay of the next Fresh poll. It doubles with each empty poll, so
// a late commit that the watcher misses waits about as long as its transaction was open.
func (s *fetchSchedule) costlyInterval(c *store.Claim, now time.Duration) time.Duration {
	if !c.Costly || !s.watched || s.fixedSafetyPoll {
		return 0
	}
	return min(now-s.quietSince, maxCostlyPoll)
}

// dueInterval returns the delay of the next Due poll. It is shorter while claims find records,
// so that a redrive arrives in small batches instead of bursts that delay new events.
func (s *fetchSchedule) dueInterval(c *store.Claim, now time.Duration) time.Duration {
	const speedup = 10
	interval := s.cfg.DuePoll
	if len(c.Records) > 0 {
		s.fastDueUntil = now + interval
	}
	if now < s.fastDueUntil {
		return interval / speedup
	}
	return s.idleInterval(store.Due, interval)
}

// idleInterval lengthens the interval of a poll while the source has no work.
func (s *fetchSchedule) idleInterval(kind store.Kind, normal time.Duration) time.Duration {
	interval, ended := s.follows[kind].Interval(normal)
	if ended != nil {
		s.silenceEnded = ended
	}
	return interval
}

// resumePolls undoes idleInterval after silenceEnded is closed.
func (s *fetchSchedule) resumePolls(now time.Duration) {
	fresh, due := &s.kinds[store.Fresh], &s.kinds[store.Due]
	fresh.pollAt, due.pollAt = min(fresh.pollAt, now+s.cfg.SafetyPoll), min(due.pollAt, now+s.cfg.DuePoll)
	s.silenceEnded = nil
}

// claimSettled requests the fetches that the first settlement of a claim makes worthwhile.
func (s *fetchSchedule) claimSettled(c *store.Claim) {
	if c.Kind == store.Due || c.NextDue > 0 { // it may have unblocked keys or held records back
		s.request(store.Due)
	}
	if !s.watched {
		s.request(store.Fresh)
	}
}

// settlementCommitted requests the fetches that waited for any settlement.
func (s *fetchSchedule) settlementCommitted() {
	s.settlements++
	for i := range s.kinds {
		k := &s.kinds[i]
		k.wanted, k.awaitsSettle = k.wanted || k.awaitsSettle, false
	}
}
