package relay

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// commit is one call of Session.Commit, which settles some claims and starts others.
type commit struct {
	params store.CommitParams
	first  []*activeClaim // settled for the first time; params.Settle begins with these
	late   []*activeClaim // have outcomes of detached records; params.Settle ends with these
	starts []*activeClaim
	events int // records in first
	// advancing reports that it is part of a fetch, whose claim it may start.
	advancing bool

	// Set by storeClient.
	err   error
	took  time.Duration
	stale bool // the store refused the starts, and only the settlements were committed
}

func (c *commit) addFirstSettlement(cl *activeClaim) {
	cl.noteAttempts(cl.outcomes)
	c.params.Settle = append(c.params.Settle, store.Settlement{Claim: cl.claim, Outcomes: cl.outcomes, Receipts: cl.receipts.list()})
	c.first = append(c.first, cl)
	c.events += len(cl.state)
}

func (c *commit) addLateSettlement(cl *activeClaim) {
	outcomes := make([]store.Outcome, len(cl.state))
	for i, o := range cl.lateOutcomes {
		outcomes[i] = o
	}
	cl.noteAttempts(outcomes)
	c.params.Settle = append(c.params.Settle, store.Settlement{Claim: cl.claim, Outcomes: outcomes, Receipts: cl.receipts.list()})
	c.late = append(c.late, cl)
}

func (c *commit) addStart(cl *activeClaim) {
	c.params.Start = append(c.params.Start, cl.claim)
	c.starts = append(c.starts, cl)
}

func (c *commit) empty() bool {
	return len(c.params.Settle)+len(c.params.Start)+len(c.params.Unsent) == 0
}

// routine reports whether a commit only records the delivery of a few new events. No key or
// retry waits for such a commit, and a crash before it causes few duplicates.
func (c *commit) routine() bool { return c.events <= maxRoutineEvents && c.onlyDeliveries() }

// onlyDeliveries reports whether all settlements are of new events that were delivered.
func (c *commit) onlyDeliveries() bool {
	return len(c.late)+len(c.params.Unsent) == 0 && !slices.ContainsFunc(c.first, func(cl *activeClaim) bool {
		return cl.mixed || cl.claim.Kind == store.Due || cl.claim.NextDue > 0 || cl.claim.Redelivery || cl.exclusive()
	})
}

const maxRoutineEvents = 100

// How long a settlement waits for the next Fresh claim, so that one commit can settle the one
// and start the other.
const (
	linger        = 2 * time.Millisecond  // the claim is being fetched
	lingerBacklog = 30 * time.Millisecond // the same under a backlog, where claims are large
	lingerSteady  = 30 * time.Millisecond // the claim is expected, because events arrive steadily
)

// commitSchedule decides when a commit begins. A lease has at most one in progress.
type commitSchedule struct {
	current *commit

	lingering   bool
	lingerSince time.Duration

	lastStart time.Duration // of a Fresh claim that left no backlog; 0: none
	steady    bool          // it followed the previous start within lingerSteady
}

func (s *commitSchedule) busy() bool { return s.current != nil }

// starting reports whether the commit in progress may start a claim.
func (s *commitSchedule) starting() bool {
	return s.busy() && (len(s.current.starts) > 0 || s.current.advancing)
}

// ready reports whether a commit should begin now. A commit that starts nothing waits until
// retryAt, which is at most maxWait after it first became possible.
func (s *commitSchedule) ready(c *commit, maxWait, now time.Duration) (ok bool, retryAt time.Duration) {
	switch {
	case c.empty():
		s.lingering = false
		return false, 0
	case len(c.starts) > 0 || maxWait == 0:
		return true, 0
	case !s.lingering:
		s.lingering, s.lingerSince = true, now
	}
	if until := s.lingerSince + maxWait; now < until {
		return false, until
	}
	return true, 0
}

// expectsStart reports whether a Fresh claim is likely to start within lingerSteady.
func (s *commitSchedule) expectsStart() bool { return s.steady }

// begin records the start of a commit and advances the stages of its claims.
func (s *commitSchedule) begin(c *commit, now time.Duration) {
	s.current, s.lingering = c, false
	if len(c.starts) > 0 && c.starts[0].claim.Kind == store.Fresh {
		s.freshStarted(c.starts[len(c.starts)-1].claim, now)
	}
	for _, cl := range c.first {
		cl.stage = stageSettling
	}
	for _, cl := range c.late {
		clear(cl.lateOutcomes)
	}
	for _, cl := range c.starts {
		cl.stage = stageStarting
	}
}

// freshStarted records the start of a Fresh claim.
func (s *commitSchedule) freshStarted(c *store.Claim, now time.Duration) {
	s.steady, s.lastStart = s.lastStart != 0 && now-s.lastStart <= lingerSteady, now
	if c.More { // the next claim is no new arrival
		s.lastStart = 0
	}
}

// end records that the commit in progress has returned.
func (s *commitSchedule) end() { s.current = nil }
