package store

import "context"

// Advancer is a Session that needs fewer round trips if it can claim and commit in one call.
type Advancer interface {
	// Advance commits settlements, and claims and starts the next Fresh claim, in one transaction.
	// A claim without records is not started. All earlier claims of the lease must have been
	// started, and no Claim or Commit of it may run concurrently.
	//
	// It returns nil, nil if it has done nothing, and the caller then uses Claim and Commit. After
	// an error, the caller passes the same settlements to Commit, which recognizes a repetition.
	// If the failed call has started a claim, Claim returns its events as a redelivery.
	Advance(ctx context.Context, p ClaimParams, settle []Settlement) (*Claim, error)
}
