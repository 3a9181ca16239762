package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// skipPoll is how often skip checks whether an attempt has ended.
const skipPoll = 100 * time.Millisecond

// skip discards the target. If the event is PUBLISHING, skip waits up to c.Wait
// for the attempt to end: discarding it earlier would let the next event of its
// key overtake a request that may still succeed. It also waits for a running task
// whose table cannot store a request to cancel it.
func (c *Skip) skip(ctx context.Context, t *selection.Table, svc selection.Service, by ops.Actor, r ops.ChangeRequest) (ops.ChangeResult, error) {
	result, err := svc.Skip(ctx, by, r)
	if r.ID == "" || c.Wait <= 0 {
		return result, err
	}
	deadline := time.Now().Add(c.Wait)
	for first := true; result.Changed+result.CancelRequested == 0 && (err == nil || errors.Is(err, ops.ErrConflict)) && time.Now().Before(deadline); first = false {
		events, lookupErr := svc.Lookup(ctx, r.ID)
		if lookupErr != nil {
			return result, lookupErr
		}
		entry, found := beingAttempted(events, r.Destination)
		if !found || first && abandoned(ctx, svc, entry) {
			break
		}
		if len(events) == 1 {
			r.ID = entry.Row // a lookup by event ID can scan the table
		}
		if first && !t.JSON && err != nil {
			fmt.Fprintln(t.Err, "this table cannot store a request to stop the handler")
		}
		if first && !t.JSON {
			fmt.Fprintf(t.Err, "waiting up to %v for the current attempt to end\n", c.Wait)
		}
		if !ctxtime.Sleep(ctx, skipPoll) {
			return result, ctx.Err()
		}
		result, err = svc.Skip(ctx, by, r)
	}
	return result, err
}

// beingAttempted returns an entry whose attempt is in progress or has just
// failed. An empty destination matches all.
func beingAttempted(events []ops.EventDetail, destination string) (ops.Event, bool) {
	for _, d := range events {
		for _, e := range d.Destinations {
			attempted := output.StateOf(e) == store.InHand || output.StateOf(e) == store.Waiting || output.StateOf(e) == store.Failed
			if attempted && (destination == "" || destination == e.Destination) {
				return e, true
			}
		}
	}
	return ops.Event{}, false
}

// abandoned reports whether the entry is known to be claimed by a relay or
// worker that is no longer running, so that its attempt will not end.
func abandoned(ctx context.Context, svc selection.Service, e ops.Event) bool {
	status, err := selection.ReadBacklog(ctx, svc)
	return err == nil && slices.ContainsFunc(status.Destinations, func(d ops.DestinationStatus) bool {
		return d.Name == e.Destination && d.Stuck.N > 0 && d.Stuck.N >= d.Publishing.N
	})
}
