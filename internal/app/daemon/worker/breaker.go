package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/sink"
)

const (
	probeInterval = refusal.ProbeInterval
	probeTimeout  = 5 * time.Second
	// probeAfter is the number of consecutive unsent requests after which the connection is probed.
	probeAfter = 3
)

// fault is an error that has persisted for some time.
type fault struct {
	err   error
	since time.Time
}

// updated returns the fault after another error. f can be nil.
func (f *fault) updated(err error) *fault {
	if f == nil {
		return &fault{err, time.Now()}
	}
	return &fault{err, f.since}
}

// breaker keeps a worker from claiming tasks while its application is down. After a connection
// error, it allows no claim until a probe succeeds. Refusals, such as a proxy's 502, hold back
// only their task type, which task.Worker decides.
type breaker struct {
	transport taskcall.Transport // nil for Go handlers
	local     bool               // a probe costs nothing, so one precedes every claim
	log       *slog.Logger

	mu        sync.Mutex
	connected bool // a probe has succeeded since the last connection error
	unsent    int
	down      *fault
	retryAt   time.Time
}

// wait returns how long the worker must wait before it asks again, or 0 if it may claim a task.
func (b *breaker) wait(ctx context.Context) time.Duration {
	b.mu.Lock()
	wait, connected := max(0, time.Until(b.retryAt)), b.connected
	b.mu.Unlock()
	if wait > 0 || connected && !b.local || b.transport == nil {
		return wait
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(probeTimeout))
	defer cancel()
	err := b.transport.Probe(ctx)

	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) {
			b.open(err)
		}
		return probeInterval
	}
	b.connected, b.unsent = true, 0
	b.close()
	return 0
}

// record requests a probe if a result suggests that the application accepts no connections.
func (b *breaker) record(r sink.Result) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch r.Status {
	case sink.Unknown:
		b.connected = b.connected && r.Class == sink.ClassTimeout
	case sink.NotSent:
		b.unsent++
		b.connected = b.connected && b.unsent < probeAfter
	default:
		b.unsent = 0
	}
}

func (b *breaker) open(err error) {
	if b.down == nil {
		b.log.Warn("the application is unavailable; tasks wait and use no attempts", "error", errtext.Logged(err.Error()), errtext.Unreachable(err.Error()), "hint", outrider.Hint(err))
	}
	b.down, b.retryAt = b.down.updated(err), time.Now().Add(probeInterval)
}

func (b *breaker) close() {
	if b.down != nil {
		b.log.Info("the application is available again", "after", time.Since(b.down.since).Round(time.Millisecond))
	}
	b.down, b.retryAt = nil, time.Time{}
}

// outage returns nil unless the application is down.
func (b *breaker) outage() *fault {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.down
}
