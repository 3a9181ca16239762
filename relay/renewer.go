package relay

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// renewer records when the leases were last renewed. It is safe for concurrent use.
type renewer struct {
	relay *Relay
	// liveTakeOver is false if other relays take over a lease only after it has expired.
	liveTakeOver bool

	renewed   atomic.Int64 // by Relay.now, when the call began; 0: never
	shortfall atomic.Int64 // store.Renewal.Shortfall of that call
	relays    atomic.Int64
	joined    atomic.Bool

	// Renewals are numbered from 1. These are the latest that has begun, and the latest that has succeeded.
	begun, confirmed atomic.Int64

	took atomic.Int64 // the duration of the last successful renewal, or at first of the join
	slow atomic.Int64 // consecutive renewals that took more than half of validFor
}

// validFor returns how long a relay continues without a renewal. The rest of the time until
// the earliest takeover is for calls that have just begun.
func (r *renewer) validFor() time.Duration {
	_, d := r.takeoverDelay()
	return d * 6 / 10
}

// takeoverDelay returns the time until the earliest takeover, and its key in the configuration file.
func (r *renewer) takeoverDelay() (key string, d time.Duration) {
	if !r.liveTakeOver {
		return "relay.lease_ttl", r.relay.cfg.LeaseTTL
	}
	return "relay.grace", r.relay.cfg.Grace
}

// minSlowRenewals excludes the single renewals that are slow because they write or reconnect.
const minSlowRenewals = 3

// recordDuration takes the duration of a successful renewal. If renewals take more than half of
// validFor, each one lapses before the next has returned.
func (r *renewer) recordDuration(took time.Duration) {
	previous := time.Duration(r.took.Swap(int64(took)))
	if took <= r.validFor()/2 {
		r.slow.Store(0)
	} else if r.slow.Add(1) >= minSlowRenewals {
		key, _ := r.takeoverDelay()
		r.relay.log.rateLimited("slow renewals", "lease renewals take too long; delivery is slow or stopped",
			"took", min(took, previous).Round(time.Millisecond).String(), // one of them may have written
			"limit", r.exceededLimit(),
			"hint", "raise "+key+" to ten times that duration, or run the relay closer to the database")
	}
}

// exceededLimit returns Health.RenewalLimit.
func (r *renewer) exceededLimit() string {
	if r.slow.Load() < minSlowRenewals {
		return ""
	}
	key, d := r.takeoverDelay()
	return key + ": " + d.String()
}

// valid reports whether the relay may begin to send. Its last renewal is then so recent, by
// its own monotonic clock, that no other relay can have taken its leases.
func (r *renewer) valid() bool {
	at := r.renewed.Load()
	return at != 0 && r.relay.now()-time.Duration(at) < min(r.validFor(), r.relay.cfg.LeaseTTL*6/10-time.Duration(r.shortfall.Load()))
}

// untilTTL returns the time until a full LeaseTTL has passed since the last renewal.
func (r *renewer) untilTTL() time.Duration {
	return time.Duration(r.renewed.Load()) + r.relay.cfg.LeaseTTL - r.relay.now()
}

// untilExpiry is the time until a lease can expire in the store. A renewal
// guarantees two thirds of the TTL, less its shortfall; see store.Session.Renew.
func (r *renewer) untilExpiry() time.Duration {
	return r.untilTTL() - r.relay.cfg.LeaseTTL/3 - time.Duration(r.shortfall.Load())
}

// cancelAtExpiry cancels a call of a sink when its lease can have expired. This
// stops requests in flight, and sinks that do not check sink.Batch.MaySend. It
// returns when ctx has ended.
func (r *renewer) cancelAtExpiry(ctx context.Context, cancel context.CancelFunc) {
	for ctx.Err() == nil && r.untilExpiry() > 0 {
		sleep(ctx, r.untilExpiry())
	}
	cancel()
}

func (r *renewer) report() (joined bool, relays int, ago time.Duration) {
	if at := r.renewed.Load(); at != 0 {
		ago = r.relay.now() - time.Duration(at)
	}
	return r.joined.Load(), int(r.relays.Load()), ago
}

// renew renews the leases until ctx ends. It has its own goroutine and its own store
// connection, so that load cannot make a healthy relay appear dead.
func (m *membership) renew(ctx context.Context) {
	every := m.relay.cfg.Grace / 4
	t := time.NewTicker(every)
	defer t.Stop()
	for scheduled := true; ; {
		select {
		case m.renewing <- struct{}{}:
		case <-ctx.Done():
			return
		}
		m.renewOnce(ctx, scheduled)
		<-m.renewing
		requested := m.renewNow
		if m.renewFails > 0 {
			requested = nil // failed renewals keep their interval
		}
		select {
		case <-t.C:
			scheduled = true
		case <-requested:
			scheduled = false
		case <-ctx.Done():
			return
		}
	}
}

// stopRenewing waits for the current renewal, for at most patience, and prevents further ones.
func (m *membership) stopRenewing(patience time.Duration) {
	t := time.NewTimer(patience)
	defer t.Stop()
	select {
	case m.renewing <- struct{}{}:
	case <-t.C:
	}
}

// renewTimeout limits a renewal. It starts short, so that a hung connection is replaced soon,
// and grows with each failure, because connecting takes many round trips. Without a live takeover
// it starts longer, so that a renewal can wait in the queue of a busy pooler. It allows for a distant
// database, where a renewal that writes takes three times as long as the last one: a timeout would close
// the connection, and the relay would appear to have stopped.
func (m *membership) renewTimeout() time.Duration {
	cfg := &m.relay.cfg
	first := max(cfg.Grace, 4*time.Duration(m.relay.renewer.took.Load()))
	if !m.relay.renewer.liveTakeOver {
		first = max(first, cfg.LeaseTTL/3)
	}
	limit := max(cfg.Grace, cfg.LeaseTTL, 10*time.Second)
	return doubled(min(first, limit), limit, m.renewFails)
}

func (m *membership) renewOnce(ctx context.Context, scheduled bool) {
	r := &m.relay.renewer
	leases := m.leases()
	from, number := m.relay.now(), r.begun.Add(1)
	rctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(m.renewTimeout()))
	a, err := m.sess.Renew(rctx, leases)
	if err != nil && rctx.Err() != nil {
		key, _ := r.takeoverDelay()
		err = outrider.WithHint(err, strings.TrimPrefix(hint(err)+"; if the database is only slow or distant, raise "+key, "; "))
	}
	cancel()
	if ctx.Err() != nil || m.releasing.Load() {
		return
	}
	m.relay.storeError("", "renew", err)
	if err != nil {
		m.renewFails++
		if errors.Is(err, store.ErrFenced) || m.relay.now()-m.lastRenewal > m.relay.cfg.LeaseTTL {
			m.rejoin(ctx)
		}
		return
	}
	m.renewFails = 0
	r.recordDuration(m.relay.now() - from)
	starved := !r.valid()
	m.lastRenewal = from
	// Set these before renewed, which allows balancing and sending.
	r.relays.Store(int64(a.Relays))
	linger := m.relay.cfg.Grace
	if starved { // the database may have been away for the rivals too
		linger = m.relay.cfg.LeaseTTL
	}
	for _, d := range m.relay.dests {
		rivals := d.rivals.update(&d.Destination, a.Matches, m.relay.now(), linger)
		d.serving.Store(int64(a.Serving[d.Name] - rivals))
	}
	m.lost(leases, a.Lost)
	r.shortfall.Store(int64(a.Shortfall))
	r.renewed.Store(int64(from))
	previous := r.confirmed.Swap(number)
	if a.Shortfall > m.relay.cfg.LeaseTTL/2 {
		m.relay.log.rateLimited("locked lease", "a lease is locked and cannot be renewed; delivery stops before it expires",
			"hint", "run outrider status to find the lock; if commits are slow, raise relay.lease_ttl")
	}
	m.relay.workers.each(func(w *worker) {
		if starved || w.status.needsRenewal.Load() > previous {
			w.mailbox.waker.signal()
		}
	})
	if scheduled { // balancing can write, so it keeps its interval
		m.waker.signal()
	}
}

// rejoin registers again after renewals have failed for so long that the leases have expired.
// It then tries the old session once more, because keeping it preserves the claims.
func (m *membership) rejoin(ctx context.Context) {
	jctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(m.renewTimeout()))
	defer cancel()
	sess, err := m.relay.join(jctx, true)
	if err != nil {
		if ctx.Err() == nil {
			m.relay.storeError("", "renew", err) // it can have another cause than the failed renewal
		}
		return
	}
	if _, err := m.sess.Renew(jctx, m.leases()); err == nil {
		_ = sess.Leave(jctx)
		return
	}
	m.relay.log.Warn("relay membership lost; rejoining", "relay", m.relay.cfg.Name)
	select {
	case m.next <- sess:
	default:
		_ = sess.Leave(jctx)
	}
}
