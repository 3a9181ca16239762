package ops

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const (
	firstBackoff = 250 * time.Millisecond
	// maxWait bounds a rest and, approximately, the back-off before one step.
	// Without it, a delayed replica would prevent cleanup forever.
	maxWait = time.Minute
)

// step runs one unit of database work as soon as the policy permits it.
func (e *execution) step(ctx context.Context, work func() error) error {
	if err := e.pace(ctx); err != nil {
		return err
	}
	start := time.Now()
	err := work()
	e.worked += time.Since(start)
	return err
}

// pace rests in proportion to the previous work and backs off under load. It
// returns an error if the run must stop.
func (e *execution) pace(ctx context.Context) error {
	if e.DryRun {
		return ctx.Err()
	}
	wait := restAfter(e.worked, e.cfg.Policy.Share)
	e.worked = 0
	for backoff := firstBackoff; ; backoff *= 2 {
		if err := sleep(ctx, wait); err != nil {
			return err
		}
		if err := e.checkBlackouts(); err != nil {
			return err
		}
		reason, err := e.probe(ctx)
		if err != nil || reason == "" || backoff > maxWait {
			return err
		}
		if !e.backedOff {
			e.backedOff = true
			e.cfg.Logger.Info("cleanup is slowing down because the database is under load", "reason", reason)
		}
		e.report(reason)
		wait = backoff
	}
}

func restAfter(worked time.Duration, share float64) time.Duration {
	return time.Duration(min(float64(worked)*(1-share)/share, float64(maxWait)))
}

func (e *execution) checkBlackouts() error {
	if e.IgnoreBlackouts {
		return nil
	}
	return checkBlackouts(e.cfg.Policy.Blackouts, e.now())
}

// probe returns the reason to back off, if any. The query that measures latency
// also detects a pause or takeover.
func (e *execution) probe(ctx context.Context) (reason string, err error) {
	policy, start := e.cfg.Policy, time.Now()
	job, err := e.db.Jobs.Get(ctx, e.cfg.Job)
	switch {
	case err != nil:
		return "", fmt.Errorf("read the cleanup status: %w", err)
	case job.Paused() || job.Epoch != e.lease.Epoch:
		return "", opsdb.ErrRefused
	case policy.MaxLatency > 0 && time.Since(start) > policy.MaxLatency:
		return "latency", nil
	}
	if e.store != nil && policy.MaxReplicationLag > 0 {
		lag, err := e.store.ReplicationLag(ctx)
		if err != nil {
			return "", fmt.Errorf("read the replication lag: %w", err)
		}
		if lag > policy.MaxReplicationLag {
			return "replication_lag", nil
		}
	}
	return "", nil
}

func sleep(ctx context.Context, d time.Duration) error {
	ctxtime.Sleep(ctx, d)
	return ctx.Err()
}
