package store

import (
	"context"

	"github.com/outrider-dev/outrider"
)

// Previewer is a Session that can show the new events without claiming them. A relay with several
// destinations uses it to find out which of them must claim at once.
type Previewer interface {
	// Preview returns the events of all lanes that were committed since its previous successful
	// call, provided that there are at most limit. It can leave an event to the next call if the
	// store's Watcher has yet to announce it. It changes no lease. Calls must not overlap.
	//
	// The result is only a hint: no position advances because of it. A Fresh claim that begins
	// after the call can read each event that it has returned or skipped.
	Preview(ctx context.Context, limit int) (Preview, error)
}

// Preview is the result of Previewer.Preview.
type Preview struct {
	// Complete reports that Events has all new events. It is false in the first call of a session,
	// and if there are more than the limit. The next call continues after the skipped events.
	Complete bool
	// Events are in no particular order, and need not have a payload or a sequence.
	Events []outrider.Record
	// Bytes is the approximate size of Events, including their payloads.
	Bytes int
}
