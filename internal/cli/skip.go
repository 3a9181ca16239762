package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// skipPoll is how often skip checks whether an attempt has ended.
const skipPoll = 100 * time.Millisecond

// skip discards the target. If the event is PUBLISHING, skip waits up to c.Wait
// for the attempt to end: discarding it earlier would let the next event of its
// key overtake a request that may still succeed.
func (c *skipCmd) skip(ctx context.Context, a *app, o store.Operator, t store.Target) (int, error) {
	n, err := o.Skip(ctx, t)
	inspector, ok := o.(store.Inspector)
	if n > 0 || err != nil || !ok || t.ID == "" || c.Wait <= 0 {
		return n, err
	}
	deadline := time.Now().Add(c.Wait)
	for first := true; n == 0 && err == nil && time.Now().Before(deadline); first = false {
		events, showErr := inspector.Show(ctx, t.ID)
		if showErr != nil {
			return 0, showErr
		}
		entry, found := beingAttempted(events, t.Destination)
		if !found || first && abandoned(ctx, inspector, entry) {
			break
		}
		if len(events) == 1 {
			t.ID = entry.Row // a lookup by event ID can scan the table
		}
		if first && !a.json {
			fmt.Fprintf(a.err, "waiting up to %v for the current attempt to end\n", c.Wait)
		}
		select {
		case <-time.After(skipPoll):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		n, err = o.Skip(ctx, t)
	}
	return n, err
}

// beingAttempted returns an entry whose attempt is in progress or has just
// failed. An empty destination matches all.
func beingAttempted(events []store.Detail, destination string) (store.Entry, bool) {
	for _, d := range events {
		for _, e := range d.Entries {
			attempted := e.State == store.InHand || e.State == store.Waiting || e.State == store.Failed
			if attempted && (destination == "" || destination == e.Destination) {
				return e, true
			}
		}
	}
	return store.Entry{}, false
}

// abandoned reports whether the entry is known to be claimed by a relay or
// worker that is no longer running, so that its attempt will not end.
func abandoned(ctx context.Context, i store.Inspector, e store.Entry) bool {
	status, err := i.Status(ctx)
	return err == nil && slices.ContainsFunc(status.Destinations, func(d store.DestinationStatus) bool {
		return d.Name == e.Destination && d.Stuck.N > 0 && d.Stuck.N >= d.Publishing.N
	})
}
