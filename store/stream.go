package store

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// StreamSession is the Session of a SQL store that keeps positions. Its methods save the relay
// round trips and writes, and the relay delivers the same events without them.
type StreamSession interface {
	// Advance commits settlements, and claims and starts the next Fresh claim, in one transaction.
	// A claim without records is not started. All earlier claims of the lease must have been
	// started, and no Claim or Commit of it may run concurrently.
	//
	// It returns nil, nil if it has done nothing, and the caller then uses Claim and Commit. After
	// an error, the caller passes the same settlements to Commit, which recognizes a repetition.
	// If the failed call has started a claim, Claim returns its events as a redelivery.
	Advance(ctx context.Context, p ClaimParams, settle []Settlement) (*Claim, error)

	// Preview lets a relay with several destinations find out which of them must claim at once.
	// It returns the events of all lanes that were committed since its previous successful
	// call, provided that there are at most limit. It can leave an event to the next call if the
	// store's Watcher has yet to announce it. It changes no lease. Calls must not overlap.
	//
	// The result is only a hint: no position advances because of it. A Fresh claim that begins
	// after the call can read each event that it has returned or skipped.
	Preview(ctx context.Context, limit int) (Preview, error)
}

// Preview is the result of StreamSession.Preview.
type Preview struct {
	// Complete reports that Events has all new events. It is false in the first call of a session,
	// and if there are more than the limit. The next call continues after the skipped events.
	Complete bool
	// Events are in no particular order, and need not have a payload or a sequence.
	Events []outrider.Record
	// Bytes is the approximate size of Events, including their payloads.
	Bytes int
}
