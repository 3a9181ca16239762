package ops

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// maxCollectDelay bounds the wait between two checks of a stopped operation's released events.
const maxCollectDelay = 30 * time.Second

// collectOutcomes follows the events that an operation released before it was paused or canceled,
// because relays still deliver those. It returns when none is left, or when the operation is resumed.
//
// It changes no event and takes no lease, so a resumption need not wait for it. If two processes
// record the same outcome, the transaction of the second fails.
func (r *Runner) collectOutcomes(ctx context.Context, id string) {
	leaseless := *r
	leaseless.cfg.LeaseTTL = 0
	for delay := r.cfg.Poll; ; delay = min(2*delay, maxCollectDelay) {
		op, err := r.ops.load(ctx, id)
		if err == nil && !op.AwaitsOutcomes() {
			return
		}
		if err == nil {
			err = (&operationRun{Runner: &leaseless, id: id, op: op}).observeOnce(ctx)
		}
		if err != nil && ctx.Err() == nil {
			r.log.Debug("cannot record the outcomes of a stopped bulk operation", "operation", id, "error", err)
		}
		if sleep(ctx, delay) != nil || errors.Is(err, ErrNotFound) {
			return
		}
	}
}

func (r *operationRun) observeOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for _, destination := range r.op.destinations() {
		q := newReleaseQueue(destination, r.op.Rate, time.Now())
		r.queues = append(r.queues, q)
		for items, err := range r.ops.itemPages(ctx, opsdb.ItemFilter{Operation: r.id, Destination: destination, State: opsdb.ItemReleased}) {
			if err != nil {
				return err
			}
			q.track(items, opsdb.ItemReleased, time.Now())
		}
	}
	return r.observe(ctx)
}
