package relay

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// suspensionWait is how long calls can continue when a relay is suspended. It is enough for a broker's acknowledgment.
const suspensionWait = time.Second

// suspension is the state that SetSuspended sets.
type suspension struct {
	on      atomic.Bool
	changed waker
}

// SetSuspended makes the relay leave its store, so that other relays take over all its keys, or makes it join
// again. Calls that have not ended within a second are canceled, and use no attempt. It can be called at any time.
//
// Use it while the relay's sinks cannot work for a reason that does not affect the other relays.
func (r *Relay) SetSuspended(suspended bool) {
	r.suspension.on.Store(suspended)
	r.suspension.changed.signal()
}

// softTimeout returns how long calls can continue when the relay leaves. ctx is that of Run.
func (r *Relay) softTimeout(ctx context.Context) time.Duration {
	if ctx.Err() == nil {
		return min(r.cfg.SoftTimeout, suspensionWait)
	}
	return r.cfg.SoftTimeout
}

// awaitResumption returns a new session when the suspension has ended, or nil if ctx ends first.
// left is the error with which the relay has left.
func (r *Relay) awaitResumption(ctx context.Context, left error) store.Session {
	if left != nil {
		r.log.Warn("the relay is suspended, but has not left cleanly", "error", left)
	}
	r.renewer.joined.Store(false)
	r.renewer.renewed.Store(0)
	for ctx.Err() == nil {
		if r.suspension.on.Load() {
			select {
			case <-r.suspension.changed:
			case <-ctx.Done():
			}
			continue
		}
		sess, err := r.join(ctx, true)
		if err == nil {
			r.renewer.joined.Store(true)
			return sess
		}
		if ctx.Err() == nil {
			r.storeError("", "renew", err) // The next successful renewal ends that error.
		}
		sleep(ctx, r.cfg.Grace/4)
	}
	return nil
}
