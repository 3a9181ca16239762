package relay

import (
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

	// Set by storeClient.
	err  error
	took time.Duration
}

func (c *commit) addFirstSettlement(cl *activeClaim) {
	c.params.Settle = append(c.params.Settle, store.Settlement{Claim: cl.claim, Outcomes: cl.outcomes, Receipts: cl.receipts.list()})
	c.first = append(c.first, cl)
	c.events += len(cl.state)
}

func (c *commit) addLateSettlement(cl *activeClaim) {
	outcomes := make([]store.Outcome, len(cl.state))
	for i, o := range cl.lateOutcomes {
		outcomes[i] = o
	}
	c.params.Settle = append(c.params.Settle, store.Settlement{Claim: cl.claim, Outcomes: outcomes, Receipts: cl.receipts.list()})
	c.late = append(c.late, cl)
}

func (c *commit) addStart(cl *activeClaim) {
	c.params.Start = append(c.params.Start, cl.claim)
	c.starts = append(c.starts, cl)
}

// How long a settlement waits for a Fresh claim that is being fetched, so that one commit
// can settle the one and start the other. Under a backlog, claims are large and take longer.
const (
	linger        = 2 * time.Millisecond
	lingerBacklog = 30 * time.Millisecond
)

// commitSchedule decides when a commit begins. A lease has at most one in progress.
type commitSchedule struct {
	current     *commit
	lingerUntil time.Duration
}

func (s *commitSchedule) busy() bool { return s.current != nil }

// starting reports whether the commit in progress starts a claim.
func (s *commitSchedule) starting() bool { return s.busy() && len(s.current.starts) > 0 }

// ready reports whether a commit should begin now. A commit that starts nothing waits until
// retryAt, which is at most maxWait after it first became possible.
func (s *commitSchedule) ready(c *commit, maxWait, now time.Duration) (ok bool, retryAt time.Duration) {
	switch {
	case len(c.params.Settle)+len(c.params.Start) == 0:
		s.lingerUntil = 0
		return false, 0
	case len(c.starts) > 0 || maxWait == 0:
		return true, 0
	case s.lingerUntil == 0:
		s.lingerUntil = now + maxWait
	}
	if now < s.lingerUntil {
		return false, s.lingerUntil
	}
	return true, 0
}

// begin records the start of a commit and advances the stages of its claims.
func (s *commitSchedule) begin(c *commit) {
	s.current, s.lingerUntil = c, 0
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

// end records that the commit in progress has returned.
func (s *commitSchedule) end() { s.current = nil }
