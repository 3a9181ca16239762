package channel

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// probesPerLimit sets the time between two probes, which is five seconds for a limit of one minute.
const probesPerLimit = 12

var probe = request{kind: "probe", object: []byte("{}")}

// watch knows whether the parent responds.
//
// A child renews its leases even if its parent hangs, so it must give them up itself. It does so when a probe
// has been unanswered for the limit. A slow handler does not delay a probe, unless it blocks the event loop.
//
// Another instance then delivers the events that the parent has not answered, and their successors. The parent
// must not start them when it wakes up, but it can read a call long before it reads its abandon. Each event
// therefore carries the earliest time at which the child can give up; see startBy.
type watch struct {
	mu       sync.Mutex
	limit    time.Duration // 0 while nothing watches
	giveUpAt time.Time     // zero while no probe is unanswered
	silent   bool
	changed  chan struct{} // closed and replaced when silent changes
}

// Watch probes the parent until it dies or ctx ends.
func (c *Channel) Watch(ctx context.Context, limit time.Duration) {
	c.watch.setLimit(limit)
	for ctxtime.Sleep(ctx, limit/probesPerLimit) {
		limited, cancel := context.WithDeadline(ctx, c.watch.beginProbe())
		_, _, err := c.call(limited, probe)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			c.watch.setSilent(true)
			_, _, err = c.call(ctx, probe)
		}
		if err != nil {
			return
		}
		c.watch.setSilent(false)
	}
}

// Responds is false from the time that Watch gives up until the parent's next answer to a probe.
func (c *Channel) Responds() bool {
	silent, _ := c.watch.state()
	return !silent
}

// Follow passes the value of Responds to apply, at first and after each change, until ctx ends.
func (c *Channel) Follow(ctx context.Context, apply func(responds bool)) {
	for ctx.Err() == nil {
		silent, changed := c.watch.state()
		apply(!silent)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (w *watch) state() (silent bool, changed <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.silent, w.changed
}

func (w *watch) setLimit(limit time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.limit = limit
}

func (w *watch) beginProbe() (giveUpAt time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.giveUpAt = time.Now().Add(w.limit)
	return w.giveUpAt
}

// setSilent records how a probe has ended.
func (w *watch) setSilent(silent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !silent {
		w.giveUpAt = time.Time{}
	}
	if w.silent != silent {
		w.silent = silent
		close(w.changed)
		w.changed = make(chan struct{})
	}
}

// startBy returns the time after which the parent must not start an event that times out at deadline.
func (w *watch) startBy(deadline time.Time) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	earliest := w.giveUpAt
	if earliest.IsZero() {
		earliest = time.Now().Add(w.limit)
	}
	if w.limit == 0 || deadline.Before(earliest) {
		return deadline
	}
	return earliest
}
