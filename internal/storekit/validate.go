package storekit

import (
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/store"
)

// Errors for a Commit that breaks the contract of store.Session.
var (
	ErrForeignClaim   = errors.New("the claim belongs to another lease")
	ErrSettleOrder    = errors.New("fresh claims must be settled in the order in which they were started")
	ErrNotOutstanding = errors.New("cannot start a claim that is unknown or no longer outstanding")
)

// ValidateCommit makes the checks of a Commit that need no state of the store.
func ValidateCommit(p store.CommitParams) error {
	for _, s := range p.Settle {
		if !claimedUnder(s.Claim, p.Lease) {
			return ErrForeignClaim
		}
		if len(s.Outcomes) != len(s.Claim.Records) {
			return fmt.Errorf("settlement of a claim of %d records has %d outcomes", len(s.Claim.Records), len(s.Outcomes))
		}
		for i := range s.Outcomes {
			if state := s.Outcomes[i].State; state > store.Failed {
				return fmt.Errorf("outcome %d has the invalid state %d", i, state)
			}
		}
	}
	for _, c := range p.Start {
		if !claimedUnder(c, p.Lease) {
			return ErrForeignClaim
		}
	}
	return nil
}

// claimedUnder ignores the lanes, which a merge changes.
func claimedUnder(c *store.Claim, l store.Lease) bool {
	return c.Lease.ID == l.ID && c.Lease.Epoch == l.Epoch
}
