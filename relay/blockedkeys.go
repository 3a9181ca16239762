package relay

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// warnOfBlockedKeys logs each destination with Order Skip that has both FAILED
// events and blocked keys. Order applies at the moment an event fails, so a change
// from Block to Skip does not unblock a key.
func (r *Relay) warnOfBlockedKeys(ctx context.Context) {
	var skipping []string
	for _, d := range r.dests {
		if d.Order == Skip {
			skipping = append(skipping, d.Name)
		}
	}
	inspector, ok := r.cfg.Store.(store.Inspector)
	if !ok || len(skipping) == 0 {
		return
	}
	status, err := inspector.Status(ctx)
	if err != nil {
		r.log.Debug("cannot check for blocked keys", "error", err)
		return
	}
	for _, d := range status.Destinations {
		if slices.Contains(skipping, d.Name) && d.Failed.N > 0 && d.BlockedKeys.N > 0 {
			r.log.Warn("keys are blocked; order: skip does not apply to events that were marked FAILED under order: block",
				"destination", d.Name, "blocked_keys", d.BlockedKeys.N, "failed", d.Failed.N,
				"hint", "redrive or discard those events, which outrider failures lists; an event that fails again no longer blocks its key")
		}
	}
}
