package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
)

// pollInterval is how often an idle process checks whether the job is due.
const pollInterval = 10 * time.Second

// Run cleans up every Policy.Interval until ctx ends. It logs errors and tries
// again. All processes share one schedule, and the lease is free between runs.
//
// During a pause or blackout, it still creates the upcoming partitions of a table
// that is partitioned by time, because inserts would fail without them.
func (c *Cleaner) Run(ctx context.Context) {
	if !c.hasPeriod() {
		<-ctx.Done()
		return
	}
	c.auditPeriods(ctx) // the next run can be days away
	s := scheduler{Cleaner: c}
	for start := time.Now(); ; {
		err := s.poll(ctx)
		relayStarting := errors.Is(err, ErrNotJoined) && time.Since(start) < time.Minute
		if err != nil && ctx.Err() == nil && !relayStarting {
			s.logError(err)
			if c.cfg.OnError != nil {
				c.cfg.OnError(err)
			}
		}
		if sleep(ctx, min(c.cfg.Policy.Interval, pollInterval)) != nil {
			return
		}
	}
}

// scheduler is the state of Cleaner.Run.
type scheduler struct {
	*Cleaner
	partitionsAt       time.Time
	lastError          string
	lastErrorAt        time.Time
	protectionDueAt    time.Time
	protectionPausedAt time.Time // of the job, at the latest check of the protection
}

// poll performs a run if one is due.
func (s *scheduler) poll(ctx context.Context) error {
	job, err := s.db.Jobs.Get(ctx, s.cfg.Job)
	switch {
	case err != nil:
		return s.explain(ctx, "read the cleanup status", err)
	case job.Paused() || checkBlackouts(s.cfg.Policy.Blackouts, s.now()) != nil:
		return errors.Join(s.checkProtection(ctx, job.PausedAt), s.createPartitions(ctx))
	case !job.Due(s.cfg.Policy.Interval):
		return s.checkProtection(ctx, job.PausedAt)
	}
	r, err := s.execute(ctx, RunOptions{}, s.cfg.Policy.Interval)
	if r.Outcome == "" { // a run updates the protection itself
		err = cmp.Or(s.checkProtection(ctx, job.PausedAt), err)
	}
	if r.Deleted+r.Erased+r.Archived+r.Skipped+r.ArchivesRemoved+r.ArchivesAbsent > 0 || r.ArchivesKept != "" {
		s.cfg.Logger.Info("cleanup ended", "outcome", string(r.Outcome), "deleted", r.Deleted, "erased", r.Erased,
			"archived", r.Archived, "needed", r.Needed, "skipped", r.Skipped, "kept", r.Kept,
			"archives_removed", r.ArchivesRemoved, "archives_absent", r.ArchivesAbsent, "archives_kept", r.ArchivesKept)
	}
	if errors.Is(err, ErrBusy) || errors.Is(err, ErrPaused) || errors.Is(err, ErrBlackout) {
		return nil
	}
	return err
}

// checkProtection keeps the protection records current between runs: at the start, when a pause begins or ends, and hourly.
func (s *scheduler) checkProtection(ctx context.Context, pausedAt time.Time) error {
	if pausedAt.Equal(s.protectionPausedAt) && time.Now().Before(s.protectionDueAt) {
		return nil
	}
	err := s.protect(ctx, "")
	wait := time.Hour
	if err != nil {
		wait = time.Minute
	}
	s.protectionPausedAt, s.protectionDueAt = pausedAt, time.Now().Add(wait)
	return err
}

// createPartitions calls Trim once per interval, with a period that removes nothing.
func (s *scheduler) createPartitions(ctx context.Context) error {
	const forever = 50 * 365 * 24 * time.Hour
	if s.store == nil || time.Since(s.partitionsAt) < s.cfg.Policy.Interval {
		return nil
	}
	s.partitionsAt = time.Now()
	if _, err := s.store.Trim(ctx, forever, 1); err != nil {
		return fmt.Errorf("create partitions: %w", err)
	}
	return nil
}

// logError repeats an unchanged error at most every ten minutes.
func (s *scheduler) logError(err error) {
	if err.Error() == s.lastError && time.Since(s.lastErrorAt) < 10*time.Minute {
		return
	}
	s.lastError, s.lastErrorAt = err.Error(), time.Now()
	attrs := []any{"error", err}
	if hint := outrider.Hint(err); hint != "" {
		attrs = append(attrs, "hint", hint)
	}
	s.cfg.Logger.Error("cleanup failed", attrs...)
}
