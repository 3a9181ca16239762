package ops

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"math"
	"time"

	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const (
	// A run that waits for outcomes backs off from minStepDelay to maxStepDelay.
	minStepDelay, maxStepDelay = 5 * time.Millisecond, 250 * time.Millisecond
	// batchDelay lets tokens accumulate while the rate limits a run.
	batchDelay = 100 * time.Millisecond
	// stepTimeout bounds a step, so that a dead connection cannot stall an operation.
	stepTimeout = time.Minute
)

// operationRun is one owner's work on an operation.
type operationRun struct {
	*Runner
	id        string
	op        *storedOperation // nil until the lease is acquired
	queues    []*releaseQueue
	recent    outcomeWindow
	saved     int // number of item changes
	renewedAt time.Time
}

// run acquires the lease and works until the operation stops.
func (r *operationRun) run(ctx context.Context) error {
	if err := r.acquire(ctx); err != nil {
		return err
	}
	// Each step renews the lease too, but it can wait for a connection.
	owned := &opsdb.Operation{ID: r.op.ID, Epoch: r.op.Epoch}
	ctx, stop := keepRenewing(ctx, r.cfg.LeaseTTL, opsdb.ErrFenced, func(ctx context.Context) error {
		return r.ops.db.Items.Renew(ctx, owned, r.cfg.LeaseTTL)
	})
	defer stop()
	if err := r.work(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

func (r *operationRun) work(ctx context.Context) error {
	if err := r.restore(ctx); err != nil {
		return err
	}
	for backoff := minStepDelay; ; backoff = min(2*backoff, maxStepDelay) {
		saved, start := r.saved, time.Now()
		if err := r.step(ctx); err != nil || !r.op.state().Runnable() {
			return err
		}
		if r.saved > saved {
			backoff = minStepDelay
			r.cfg.Progress(r.op.visible(ctx))
		}
		delay := backoff
		if r.rateLimited() {
			delay = batchDelay - time.Since(start)
		}
		if err := sleep(ctx, delay); err != nil {
			return err
		}
	}
}

func (r *operationRun) rateLimited() bool {
	for _, q := range r.queues {
		if len(q.queued) > 0 && q.bucket.tokens < 1 {
			return true
		}
	}
	return false
}

// acquire starts a new epoch, which also fences this run's own earlier transactions.
func (r *operationRun) acquire(ctx context.Context) error {
	op, err := r.ops.update(ctx, r.id, transition{}, func(op *storedOperation) error {
		if !op.state().Runnable() || op.Owned() && (r.op == nil || r.op.Epoch != op.Epoch) {
			return opsdb.ErrFenced
		}
		op.Owner, op.Epoch, op.ExpiresAt = r.cfg.Owner, op.Epoch+1, op.Now.Add(r.cfg.LeaseTTL)
		return nil
	})
	if err == nil {
		r.op, r.renewedAt = op, time.Now()
	}
	return err
}

func (r *operationRun) renewIfDue(ctx context.Context) error {
	if time.Since(r.renewedAt) < min(r.cfg.LeaseTTL/3, time.Second) {
		return nil
	}
	return r.save(ctx, nil)
}

// releaseLease lets another Runner continue at once. If it fails, the lease expires.
func (r *operationRun) releaseLease(ctx context.Context) {
	if r.op == nil || !r.op.state().Runnable() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(finishTimeout))
	defer cancel()
	_ = r.update(ctx, "", "", (*storedOperation).Disown)
}

// restore rebuilds the queues from the items. Outcomes that arrived during a pause
// do not count toward the next one.
func (r *operationRun) restore(ctx context.Context) error {
	r.queues = nil
	for _, destination := range r.op.destinations() {
		q := newReleaseQueue(destination, r.op.Rate, time.Now())
		r.queues = append(r.queues, q)
		for state, n := range map[string]int64{opsdb.ItemReleased: r.op.Released, opsdb.ItemFailed: r.op.Failed} {
			if n == 0 {
				continue
			}
			if err := r.restoreItems(ctx, q, state); err != nil {
				return err
			}
		}
	}
	if r.op.BeforeCanary != nil {
		return nil
	}
	if err := r.observe(ctx); err != nil {
		return err
	}
	r.recent = outcomeWindow{}
	before := r.op.progress()
	return r.update(ctx, "", "", func(op *storedOperation) { op.BeforeCanary = &before })
}

func (r *operationRun) restoreItems(ctx context.Context, q *releaseQueue, state string) error {
	for items, err := range r.ops.itemPages(ctx, opsdb.ItemFilter{Operation: r.id, Destination: q.destination, State: state}) {
		if err == nil {
			err = r.renewIfDue(ctx)
		}
		if err != nil {
			return err
		}
		q.track(items, state, time.Now())
	}
	return nil
}

// step collects outcomes, applies the stop rules and releases the next events.
func (r *operationRun) step(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := r.observe(ctx); err != nil {
		return err
	}
	if r.op.progress().Remaining() == 0 {
		return r.stop(ctx, OperationDone, "finish", "")
	}
	if reason := r.pauseReason(); reason != "" {
		return r.pause(ctx, reason)
	}
	if r.op.state() == OperationCanary && r.canary().passed() {
		if err := r.update(ctx, "", "", func(op *storedOperation) { op.State = string(OperationRunning) }); err != nil {
			return err
		}
	}
	for i, q := range r.queues {
		limit := math.MaxInt
		if r.op.state() == OperationCanary {
			sharing := len(r.queues) - i // each destination gets a part of the canary
			limit = (r.canary().unreleased() + sharing - 1) / sharing
		}
		if err := r.release(ctx, q, limit); err != nil {
			return err
		}
	}
	return r.renewIfDue(ctx)
}

func (r *operationRun) canary() canaryResult {
	before := r.op.BeforeCanary
	return canaryResult{size: r.op.Canary, maxShare: r.op.MaxFailureShare, pending: int(r.op.Released),
		succeeded: int(r.op.Succeeded - before.Succeeded), failed: int(r.op.Failed - before.Failed)}
}

// pauseReason returns "" if the operation can continue. Failures do not pause an
// operation that has nothing left to release.
func (r *operationRun) pauseReason() string {
	c, queued := r.canary(), r.op.progress().Queued > 0
	switch {
	case queued && r.op.state() == OperationCanary && c.rejected():
		return fmt.Sprintf("%d of %d canary events failed%s", c.failed, c.total(), r.recent.lastError)
	case queued && r.op.state() == OperationRunning && exceedsShare(r.recent.peak, outcomeWindowSize, r.op.MaxFailureShare):
		return fmt.Sprintf("%d of the last %d events failed%s", r.recent.peak, min(r.recent.seen, outcomeWindowSize), r.recent.lastError)
	}
	for _, q := range r.queues {
		if len(q.released) > 0 && time.Since(q.progressAt) > r.op.StallTimeout {
			return fmt.Sprintf("no released event finished in %v; check that destination %s and its relay or worker are up (%s)",
				r.op.StallTimeout, q.destination, q.waitingFor)
		}
	}
	return ""
}

func (r *operationRun) pause(ctx context.Context, reason string) error {
	return r.stop(ctx, OperationPaused, "pause", fmt.Sprintf("%.500s", reason))
}

func (r *operationRun) stop(ctx context.Context, state OperationState, step, reason string) error {
	if err := r.update(ctx, step, reason, func(op *storedOperation) { op.stop(state, "", reason) }); err != nil {
		return err
	}
	log := r.log.With("operation", r.id, "verb", r.op.Verb, "succeeded", r.op.Succeeded, "failed", r.op.Failed, "skipped", r.op.Skipped)
	if state == OperationPaused {
		log.Warn("bulk operation paused", "reason", concealPauseReason(reason, errtext.Summary))
	} else if len(r.op.InInbox) > 0 {
		log.Warn("bulk operation finished, but an inbox may have dropped its events", "inbox", r.op.Inbox)
	} else {
		log.Info("bulk operation finished")
	}
	r.cfg.Progress(r.op.visible(ctx))
	return nil
}

// update changes the operation if this run still owns it.
func (r *operationRun) update(ctx context.Context, step, reason string, change func(*storedOperation)) error {
	op, err := r.ops.update(ctx, r.id, transition{r.actor, step, reason}, func(op *storedOperation) error {
		if op.Epoch != r.op.Epoch {
			return opsdb.ErrFenced
		}
		change(op)
		return nil
	})
	if err == nil {
		r.op = op
	}
	return err
}

// save commits changes of items whose events stay unchanged, and renews the lease.
func (r *operationRun) save(ctx context.Context, changes opsdb.ItemChanges) error {
	err := r.ops.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		return r.ops.db.Items.Save(ctx, tx, r.op.Operation, r.cfg.LeaseTTL, changes)
	})
	if err == nil {
		r.committed(changes)
	}
	return wrap("save the checkpoint", err)
}

// committed applies the saved changes of one destination to the state in memory.
func (r *operationRun) committed(changes opsdb.ItemChanges) {
	r.renewedAt = time.Now()
	for change, items := range changes {
		r.saved += len(items)
		r.op.Move(change.From, change.To, len(items))
		for _, q := range r.queues {
			if q.destination == items[0].Destination {
				q.track(items, change.To, r.renewedAt)
			}
		}
	}
}
