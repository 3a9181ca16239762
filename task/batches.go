package task

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/idle"
)

const (
	// A pause follows each check, so that the next one covers the members that complete meanwhile. It is batchPauseRatio
	// times as long as the check, within these limits. A worker that ends many batches therefore ends them together.
	minBatchPause, maxBatchPause = 50 * time.Millisecond, 300 * time.Millisecond
	batchPauseRatio              = 10
	// batchSweepInterval is how often a busy worker looks for batches that no outcome has ended.
	batchSweepInterval = time.Second
)

// changedBatches collects the batches of which a member has completed. It is safe for concurrent use.
type changedBatches struct {
	added chan struct{}

	mu    sync.Mutex
	names map[string]bool
}

func (c *changedBatches) add(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.names == nil {
		c.names = map[string]bool{}
	}
	c.names[name] = true
	signal(c.added)
}

func (c *changedBatches) take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := slices.Collect(maps.Keys(c.names))
	c.names = nil
	return names
}

// endBatches checks the batches whose members have completed, and sweeps the others, until ctx ends. A
// batch that it misses because of an error, a stop or a crash is ended by a later sweep of any worker.
func (w *Worker) endBatches(ctx context.Context) {
	var sweeper sync.WaitGroup
	defer sweeper.Wait()
	sweeper.Go(func() {
		for failing := false; idle.From(ctx).Sleep(ctx, batchSweepInterval, idle.MaxInterval); {
			failing = w.checkBatches(ctx, nil, failing)
		}
	})
	for failing := false; ctx.Err() == nil; {
		select {
		case <-w.batches.added:
			if names := w.batches.take(); len(names) > 0 {
				began := time.Now()
				failing = w.checkBatches(ctx, names, failing)
				pause(ctx, min(max(batchPauseRatio*time.Since(began), minBatchPause), maxBatchPause))
			}
		case <-ctx.Done():
		}
	}
}

func (w *Worker) checkBatches(ctx context.Context, names []string, warned bool) (failed bool) {
	checking, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	ended, err := w.cfg.Tasks.EndBatches(checking, names)
	if ended > 0 {
		w.Wake()
	}
	if err != nil && !warned && ctx.Err() == nil {
		w.cfg.Logger.Warn("cannot check whether batches have finished; retrying", "error", err, "hint", outrider.Hint(err))
	}
	return err != nil
}
