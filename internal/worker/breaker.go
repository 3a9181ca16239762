package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/sink"
)

const (
	probeInterval = time.Second
	probeTimeout  = 5 * time.Second
	// outageAfter is the number of consecutive refusals that open the breaker. Fewer can be
	// caused by one task, or by one instance behind a load balancer.
	outageAfter = 3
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
// error, it allows no claim until a probe succeeds. After repeated refusals, such as a proxy's
// 502, it allows one claim per probeInterval.
type breaker struct {
	probe func(context.Context) error
	log   *slog.Logger

	mu        sync.Mutex
	connected bool // a probe has succeeded since the last connection error
	refusals  int
	down      *fault
	retryAt   time.Time
}

// wait returns how long the worker must wait before it asks again, or 0 if it may claim a task.
func (b *breaker) wait(ctx context.Context) time.Duration {
	b.mu.Lock()
	wait, connected := max(0, time.Until(b.retryAt)), b.connected
	b.mu.Unlock()
	if wait > 0 || connected {
		return wait
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := b.probe(ctx)

	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) {
			b.refusals = 0 // the next successful probe ends this outage
			b.open(err)
		}
		return probeInterval
	}
	if b.connected = true; b.refusals < outageAfter {
		b.close()
	}
	return 0
}

// claimed delays the next claim while the application is down.
func (b *breaker) claimed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.down != nil {
		b.retryAt = time.Now().Add(probeInterval)
	}
}

// record updates the breaker after a request, and reports whether the application is down.
func (b *breaker) record(r sink.Result) (down bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch r.Status {
	case sink.Unknown:
		b.connected = b.connected && r.Class == sink.ClassTimeout
	case sink.NotSent:
		if b.refusals++; b.refusals >= outageAfter {
			b.connected = false
			b.open(r.Err)
		}
	default:
		b.refusals = 0
		b.close()
	}
	return b.down != nil
}

func (b *breaker) open(err error) {
	if b.down == nil {
		b.log.Warn("the endpoint is unavailable; tasks wait and use no attempts", "error", err, "hint", outrider.Hint(err))
	}
	b.down, b.retryAt = b.down.updated(err), time.Now().Add(probeInterval)
}

func (b *breaker) close() {
	if b.down != nil {
		b.log.Info("the endpoint is available again", "after", time.Since(b.down.since).Round(time.Millisecond))
	}
	b.down, b.retryAt = nil, time.Time{}
}

// outage returns nil unless the application is down.
func (b *breaker) outage() *fault {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.down
}
