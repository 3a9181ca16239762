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
		if len(s.Outcomes) != len(s.Claim.Records) {
			return fmt.Errorf("settlement of a claim of %d records has %d outcomes", len(s.Claim.Records), len(s.Outcomes))
		}
	}
	return nil
}
