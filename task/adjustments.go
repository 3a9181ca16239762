package task

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	// adjustInterval separates two adjustments, because each locks the row that all claims need.
	adjustInterval = 50 * time.Millisecond
	// lastAdjustTimeout limits how long a stopping worker waits for that row, whose holder can be frozen.
	lastAdjustTimeout = time.Second
)

// adjustments sums the corrections of Config.Cost until the store applies them, so that no outcome waits for that.
// It is safe for concurrent use.
type adjustments struct {
	added    chan struct{}
	refunded atomic.Bool // since the scheduler's last round

	mu  sync.Mutex
	sum time.Duration
}

func (a *adjustments) add(d time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sum = min(max(a.sum+d, -2*store.MaxCostDebt), 2*store.MaxCostDebt)
	signal(a.added)
}

func (a *adjustments) take() (sum time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	sum, a.sum = a.sum, 0
	return sum
}

// applyAdjustments applies the adjustments until ctx ends, and then the last ones.
func (w *Worker) applyAdjustments(ctx context.Context) {
	writing, release := withGrace(ctx, ctx, ctxtime.Limit(lastAdjustTimeout))
	defer release()
	for failing := false; ctx.Err() == nil; pause(ctx, adjustInterval) {
		select {
		case <-w.adjustments.added:
			failing = w.adjust(writing, failing)
		case <-ctx.Done():
		}
	}
	w.adjust(writing, false)
}

// adjust applies the sum. A call that has failed may have had its effect, so only a debt is kept for the next one.
func (w *Worker) adjust(ctx context.Context, warned bool) (failed bool) {
	sum := w.adjustments.take()
	if sum == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	err := w.cfg.Tasks.AdjustCost(ctx, w.cfg.Name, sum)
	if err != nil && !warned {
		w.cfg.Logger.Warn("cannot apply the reported costs", "error", err)
	}
	if err != nil {
		w.adjustments.add(max(0, sum))
	} else if sum < 0 {
		w.adjustments.refunded.Store(true)
		w.Wake()
	}
	return err != nil
}
