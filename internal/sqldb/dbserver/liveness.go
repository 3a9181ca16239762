package dbserver

import (
	"context"
	"errors"
	"net"
	"os"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/secret"
)

const (
	watchInterval = time.Second
	// maxSilence is the time without any response after which the server is probed.
	maxSilence      = 2 * time.Second
	minProbeTimeout = 5 * time.Second
	// suspiciousWait is the wait after which a read that fails suggests that the server hangs.
	suspiciousWait = 500 * time.Millisecond
	// readOnlyLifetime is the time for which a connection to a read-only server is reused.
	readOnlyLifetime = 5 * time.Second
)

// clock returns a monotonic time in nanoseconds. 0 is long ago.
func (t *Tracker) clock() int64 { return int64(time.Since(t.created) + time.Hour) }

func (t *Tracker) since(then int64) time.Duration { return time.Duration(t.clock() - then) }

// schedule arranges the next call of watch while any connection is open. The caller holds mu.
func (t *Tracker) schedule() {
	if t.watching = len(t.links) > 0; t.watching {
		time.AfterFunc(watchInterval, t.watch)
	}
}

// watch probes the server if a statement is waiting and no connection gets a response. The time that
// a statement takes proves nothing: it may be a scan or a migration, or wait for a lock.
//
// A probe that reaches a new primary begins a new term, like any connection. A probe fails only if
// the server sends nothing at all, so a full connection limit or a pooler's queue closes nothing.
func (t *Tracker) watch() {
	began, failed := t.clock(), false
	if waiting, timeout := t.stalled(); waiting != nil {
		ctx, cancel := context.WithTimeout(waiting.ctx, timeout)
		failed = isServerTimeout(waiting.probe(ctx))
		cancel()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if failed && t.received.Load() < began {
		for l := range t.links {
			if l.admitted() { // a login has its own timeout
				t.retire(l, ErrUnresponsive)
			}
		}
	}
	t.startInquiry()
	t.schedule()
}

// isServerTimeout excludes the timeouts that occur before the server is contacted.
func isServerTimeout(err error) bool {
	return (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)) &&
		!errors.As(err, new(*net.DNSError)) && !errors.Is(err, secret.ErrUnavailable)
}

// WasQueued reports whether a login has just timed out although the open connections get responses,
// as happens behind a pooler that is full. In a cluster, the login may instead have reached a frozen node.
func (t *Tracker) WasQueued(err error) bool {
	return isServerTimeout(err) && t.responding() && !t.MultiPrimary()
}

func (t *Tracker) responding() bool { return t.since(t.answered.Load()) < maxSilence }

// stalled returns a connection that calls for a probe, or nil, and the timeout of that probe.
func (t *Tracker) stalled() (*Link, time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.responding() {
		return nil, 0
	}
	for l := range t.links {
		if l.admitted() && l.waited() >= maxSilence {
			return l, max(ctxtime.Limit(minProbeTimeout), 3*t.loginTime)
		}
	}
	return nil, 0
}
