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
