package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// finishTimeout bounds the recording of a run whose context may have ended.
const finishTimeout = 5 * time.Second

// execution is a run in progress.
type execution struct {
	*Cleaner
	RunOptions
	lease      *opsdb.Lease // nil in a dry run
	run        opsdb.Run
	checkpoint opsdb.Checkpoint
	kept       keptEvents // in the latest scan
	undecided  error      // the store.SegmentPage.Undecided of the same pass
	savedAt    time.Time
	worked     time.Duration // database time since the last rest
	backedOff  bool

	protectionErr error  // of the latest updateProtection
	released      string // see Run.Released

	noOperations bool // a dry run has found that the tables of bulk operations do not exist
}

// execute performs a run if the job has been idle for interval, which is 0 for a manual run.
func (c *Cleaner) execute(ctx context.Context, o RunOptions, interval time.Duration) (Run, error) {
	if err := c.checkDestinations(ctx); err != nil {
		return Run{Job: c.cfg.Job}, err
	}
	e := &execution{Cleaner: c, RunOptions: o}
	e.run = opsdb.Run{Owner: c.cfg.Owner, Manual: interval == 0, StartedAt: time.Now().UTC(), Outcome: opsdb.Running}
	work := e.clean
	if !o.DryRun {
		if err := e.acquire(ctx, interval); err != nil {
			return Run{Job: c.cfg.Job}, err
		}
		work = e.cleanWithLease
	} else {
		e.noOperations = e.db.Operations.Missing(ctx)
	}
	start := time.Now()
	err := e.finish(ctx, dbserver.Of(c.cfg.DB).Term().Run(ctx, work)) // its segments and checkpoint describe one server
	e.run.FinishedAt = e.run.StartedAt.Add(time.Since(start))
	run := e.report("")
	run.Released = e.released
	return run, err
}

func (e *execution) acquire(ctx context.Context, interval time.Duration) error {
	if err := e.checkSchema(ctx); err != nil {
		return err
	}
	if err := e.checkBlackouts(); err != nil {
		return err
	}
	lease, err := e.db.Jobs.Acquire(ctx, opsdb.AcquireParams{Job: e.cfg.Job, Owner: e.cfg.Owner, TTL: e.cfg.LeaseTTL, Interval: interval})
	if errors.Is(err, opsdb.ErrRefused) {
		return e.explainRefusal(ctx)
	} else if err != nil {
		return fmt.Errorf("acquire the cleanup lease: %w", err)
	}
	e.lease, e.checkpoint = lease, lease.Checkpoint
	e.run.Epoch, e.run.StartedAt, e.run.Resumed = lease.Epoch, lease.StartedAt, lease.Resumed()
	return nil
}

// explainRefusal returns the reason for an opsdb.ErrRefused.
func (e *execution) explainRefusal(ctx context.Context) error {
	job, err := e.db.Jobs.Get(ctx, e.cfg.Job)
	switch {
	case err != nil:
		return fmt.Errorf("read the cleanup status: %w", err)
	case e.lease != nil && job.Epoch != e.lease.Epoch:
		return outrider.WithHint(ErrLeaseLost, "to follow its progress, run: outrider cleanup history")
	case e.lease != nil || job.Paused():
		return outrider.WithHint(ErrPaused, "to continue, run: outrider cleanup resume")
	}
	return outrider.WithHint(fmt.Errorf("%w in %q", ErrBusy, cmp.Or(job.Owner, "another process")),
		fmt.Sprintf("wait for it to finish; if that process has crashed, try again in %v", e.cfg.LeaseTTL))
}

// cleanWithLease renews the lease while it cleans, and stops when a renewal is
// refused. Other renewal errors are harmless because every change is fenced.
func (e *execution) cleanWithLease(ctx context.Context) error {
	ctx, stop := keepRenewing(ctx, e.cfg.LeaseTTL, opsdb.ErrRefused, e.lease.Renew)
	defer stop()
	e.auditPeriods(ctx)
	if err := e.clean(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// keepRenewing calls renew at each third of ttl until stop is called, with a connection that other work
// cannot occupy. It cancels the returned context if renew returns lost.
func keepRenewing(ctx context.Context, ttl time.Duration, lost error, renew func(context.Context) error) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var renewals sync.WaitGroup
	renewals.Go(func() {
		for sleep(ctx, ttl/3) == nil {
			if err := renew(connpool.As(ctx, connpool.Renewal)); errors.Is(err, lost) {
				cancel(err)
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		renewals.Wait()
	}
}

// finish records the outcome of a run that ended with err, and returns the error to report.
func (e *execution) finish(ctx context.Context, err error) error {
	canceled := ctx.Err()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(finishTimeout))
	defer cancel()
	if errors.Is(err, opsdb.ErrRefused) {
		err = e.explainRefusal(ctx)
	}
	outcome := outcomeOf(err)
	if err != nil && canceled != nil {
		outcome, err = Interrupted, canceled
	}
	e.run.Outcome = string(outcome)
	if outcome == Failed || outcome == ArchiveFailed {
		e.run.Error = err.Error()
	}
	if outcome == Completed {
		e.run.Kept = e.kept.String()
	}
	if e.DryRun {
		return err
	}
	// After a takeover, the new owner has already closed this run.
	failure := e.lease.Finish(ctx, e.checkpoint, e.run.Totals, e.run.Outcome, cmp.Or(e.run.Error, e.run.Kept))
	if failure != nil && !errors.Is(failure, opsdb.ErrRefused) {
		return errors.Join(err, fmt.Errorf("record the cleanup run: %w", failure))
	}
	return err
}

func outcomeOf(err error) Outcome {
	switch {
	case err == nil:
		return Completed
	case errors.Is(err, ErrArchive):
		return ArchiveFailed
	case errors.Is(err, ErrPaused):
		return Paused
	case errors.Is(err, ErrBlackout):
		return Blackout
	case errors.Is(err, ErrLeaseLost), errors.Is(err, dbserver.ErrChanged):
		return Interrupted
	}
	return Failed
}

// report passes the state of the run to Config.Progress and returns it.
func (e *execution) report(waiting string) Run {
	r := e.describe(e.run)
	r.DryRun, r.Waiting = e.DryRun, waiting
	if e.cfg.Progress != nil {
		e.cfg.Progress(r)
	}
	return r
}
