package ops

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// Outcome says how a run ended.
type Outcome string

// The outcomes of a run. Unless it completed, the next run starts at its checkpoint.
const (
	Running       Outcome = "running"
	Completed     Outcome = "completed"
	Paused        Outcome = "paused"
	Blackout      Outcome = "blackout"
	Interrupted   Outcome = "interrupted" // canceled, crashed or taken over
	Failed        Outcome = "failed"
	ArchiveFailed Outcome = "archive_failed"
)

// Run describes one run of a cleanup job.
type Run struct {
	ID      int64 // increases within a job; 0 for a dry run
	Job     string
	Owner   string
	Manual  bool // started by RunOnce
	DryRun  bool
	Resumed bool // started at a checkpoint

	StartedAt  time.Time
	FinishedAt time.Time // zero while running and after a crash
	Outcome    Outcome
	Error      string
	// Waiting is "latency" or "replication_lag" in a progress report during back-off.
	Waiting string

	Deleted     int64 // events, tasks or inbox entries, including those in partitions
	Partitions  int64 // dropped partitions
	Erased      int64 // erased payloads
	Archived    int64 // events in verified archives
	Trimmed     int64 // deleted journal entries; not counted in a dry run
	Needed      int64 // examined events that are old enough but not finished, or are in Kept
	Skipped     int64 // events left for a later run because they changed or were locked
	LastArchive string
	// Kept describes how many expired events a completed run has kept, and why. It is empty if there are none.
	Kept string

	ArchivesRemoved int64 // archives older than Policy.ArchiveKeep
	ArchivesAbsent  int64 // further expired archives, which the storage no longer listed
	// ArchivesKept says why data of removed archives remains, which is the bucket's versioning.
	ArchivesKept string
	// Released describes the protection records that RunOptions.Release has ended. Only RunOnce sets it.
	Released string
}

func (c *Cleaner) describe(r opsdb.Run) Run {
	return Run{
		ID: r.Epoch, Job: c.cfg.Job, Owner: r.Owner, Manual: r.Manual, Resumed: r.Resumed,
		StartedAt: r.StartedAt, FinishedAt: r.FinishedAt, Outcome: Outcome(r.Outcome), Error: r.Error,
		Deleted: r.Deleted, Partitions: r.Partitions, Erased: r.Erased, Archived: r.Archived,
		Trimmed: r.Trimmed, Needed: r.Needed, Skipped: r.Skipped, LastArchive: r.LastArchive, Kept: r.Kept,
		ArchivesRemoved: r.ArchivesRemoved, ArchivesAbsent: r.ArchivesAbsent, ArchivesKept: r.ArchivesKept,
	}
}

// History returns up to limit runs, newest first. The last 1,000 runs are kept,
// and a limit of 0 returns all of them.
func (c *Cleaner) History(ctx context.Context, limit int) ([]Run, error) {
	if limit <= 0 {
		limit = opsdb.MaxRuns
	}
	rows, err := c.db.Jobs.History(ctx, c.cfg.Job, limit)
	if err != nil {
		return nil, c.explain(ctx, "read the cleanup history", err)
	}
	return convertAll(rows, c.describe), nil
}

// Status is the durable state of a job, which is the same in all processes.
type Status struct {
	Paused      bool
	PausedBy    string
	PauseReason string
	PausedAt    time.Time
	// Owner is the process that is running the job, or empty.
	Owner string
	// LastCompletedAt is when a run last completed, or zero.
	LastCompletedAt time.Time
	// LastVerifiedAt is when a run last verified an archive, or zero.
	LastVerifiedAt time.Time
	// ArchiveError is the latest archive failure. It is cleared when an archive is
	// verified or a run completes. Alert while it is set.
	ArchiveError string
}

// Status reads the job's state with one primary key lookup.
func (c *Cleaner) Status(ctx context.Context) (Status, error) {
	j, err := c.db.Jobs.Get(ctx, c.cfg.Job)
	if err != nil {
		return Status{}, c.explain(ctx, "read the cleanup status", err)
	}
	return Status{
		Paused: j.Paused(), PausedBy: j.PausedBy, PauseReason: j.PauseReason, PausedAt: j.PausedAt, Owner: j.Owner,
		LastCompletedAt: j.CompletedAt, LastVerifiedAt: j.VerifiedAt, ArchiveError: j.ArchiveError,
	}, nil
}
