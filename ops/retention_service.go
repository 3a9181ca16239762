package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/readahead"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// ArchiveCatalog lists the archives of one table.
type ArchiveCatalog interface {
	// List returns the names in ascending order, which is oldest first.
	List(ctx context.Context) ([]string, error)
	// Describe reads an archive's manifest.
	Describe(ctx context.Context, name string) (ArchiveInfo, error)
}

// Retention shows and controls the cleanup jobs that Cleaners run, in any process.
// It is part of a Service.
type Retention struct {
	cfg ServiceConfig
	db  *opsdb.DB
}

// NewRetention returns only the Retention of a Service. c.Store can be nil, as for a
// database that has only an inbox.
func NewRetention(c ServiceConfig) (*Retention, error) {
	if c.DB == nil {
		return nil, errors.New("ops: ServiceConfig.DB is required")
	}
	db, err := opsdb.New(c.DB, c.Dialect)
	if err != nil {
		return nil, fmt.Errorf("ops: ServiceConfig.Dialect: %w", err)
	}
	return &Retention{cfg: c.withDefaults(), db: db}, nil
}

// RetentionStatus returns the table's policy, job and partitions. It needs no ops tables.
func (r *Retention) RetentionStatus(ctx context.Context, _ RetentionRequest) (RetentionStatus, error) {
	status := RetentionStatus{Policy: describePolicy(r.cfg.Retention), PolicyUnknown: r.cfg.Retention == nil, Partitions: []store.Partition{}}
	switch job, err := r.cleanupJob(ctx, r.cfg.Table); {
	case err == nil:
		status.Job = &job
		scope, err := r.cleanupScope(ctx)
		if err != nil {
			return status, err
		}
		status.Tables = scope.tables
	case !errors.Is(err, ErrNoOpsTables):
		return status, err
	}
	lister := r.cfg.optional.partitionLister
	if lister == nil {
		return status, nil
	}
	partitions, err := lister.ListPartitions(ctx)
	status.Partitions = append(status.Partitions, partitions...)
	return status, wrap("list the partitions", err)
}

// CleanupHistory returns a job and its latest runs.
func (r *Retention) CleanupHistory(ctx context.Context, req CleanupHistoryRequest) (CleanupHistory, error) {
	history := CleanupHistory{Runs: []CleanupRun{}}
	if req.Limit < 0 {
		return history, errorf(ErrInvalid, "limit is %d; it must be positive", req.Limit)
	}
	before, err := strconv.ParseInt(cmp.Or(req.Before, strconv.Itoa(math.MaxInt)), 10, 64)
	if err != nil {
		return history, errorf(ErrInvalid, "before is %q; expected the ID of a run", req.Before)
	}
	table := cmp.Or(req.Table, r.cfg.Table)
	if table != r.cfg.Table {
		if _, err := r.selectJobs(ctx, table, cleanupScope.hasJob); err != nil {
			return history, err
		}
	}
	cleaner, limit := r.cleaner(table), min(cmp.Or(req.Limit, 10), opsdb.MaxRuns)
	rows, err := r.db.Jobs.HistoryBefore(ctx, table, before, limit+1)
	if err != nil {
		return history, cleanupError(cleaner.explain(ctx, "read the cleanup history", err))
	}
	for _, run := range convertAll(rows[:min(len(rows), limit)], cleaner.describe) {
		run.Error = visibleError(ctx, r.cfg.Redact(run.Error)) // the database's error can quote a row
		history.Runs = append(history.Runs, run.Report(r.cfg.Source))
	}
	if len(rows) > limit {
		history.Next = history.Runs[limit-1].ID
	}
	history.Job, err = r.cleanupJob(ctx, table)
	return history, err
}

// cleaner returns a Cleaner without a policy, which can control a job but not run it.
func (r *Retention) cleaner(table string) *Cleaner {
	return &Cleaner{cfg: Config{DB: r.cfg.DB, Dialect: r.cfg.Dialect, Job: table, Logger: r.cfg.Logger}, db: r.db}
}

func (r *Retention) cleanupJob(ctx context.Context, table string) (CleanupJob, error) {
	s, err := r.cleaner(table).Status(ctx)
	var pauses []CleanupPause
	if s.Paused {
		pauses, err = r.currentPauses(ctx, table, s)
	}
	return CleanupJob{
		Source: r.cfg.Source, Table: table, Owner: s.Owner, Blackout: r.currentBlackout(),
		Paused: s.Paused, PausedAt: s.PausedAt, PausedBy: s.PausedBy, PauseReason: s.PauseReason, Pauses: pauses,
		LastCompletedAt: s.LastCompletedAt, LastVerifiedAt: s.LastVerifiedAt, ArchiveError: visibleError(ctx, r.cfg.Redact(s.ArchiveError)),
	}, cleanupError(err)
}

// currentBlackout applies to all tables of the source.
func (r *Retention) currentBlackout() string {
	if r.cfg.Retention == nil {
		return ""
	}
	for _, w := range r.cfg.Retention.Blackouts {
		if w.Contains(time.Now()) {
			return w.String()
		}
	}
	return ""
}

func cleanupError(err error) error {
	if errors.Is(err, migrate.ErrMissing) {
		return kindError{ErrNoOpsTables, err}
	}
	return err
}

// Archives lists archives, including missing ones, without verifying their data.
func (r *Retention) Archives(ctx context.Context, req ArchivesRequest) (ArchivePage, error) {
	catalog := r.cfg.ArchiveCatalog
	page := ArchivePage{Configured: catalog != nil, Archives: []ArchiveInfo{}}
	if req.Limit < 0 || req.Limit > store.MaxRows {
		return page, errorf(ErrInvalid, "limit is %d; it must be between 1 and %d", req.Limit, store.MaxRows)
	}
	since, until, err := req.Period(time.Now())
	if err != nil || catalog == nil {
		return page, err
	}
	inventory, err := r.ArchiveInventoryBetween(ctx, since, until)
	if err != nil {
		return page, err
	}
	all := inventory.Archives
	page.Total, page.Missing = len(all), len(inventory.Missing())
	if req.Before != "" {
		end, _ := slices.BinarySearchFunc(all, req.Before, func(a ArchiveInfo, name string) int { return strings.Compare(a.Name, name) })
		all = all[:end]
	}
	if older := len(all) - cmp.Or(req.Limit, 20); older > 0 {
		all, page.Next = all[older:], all[older].Name
	}
	infos, errs := readahead.All(all, func(listed ArchiveInfo) (ArchiveInfo, error) {
		if listed.Record.Absent() {
			return listed, nil
		}
		return catalog.Describe(ctx, listed.Name)
	})
	for i, info := range slices.Backward(infos) {
		if errs[i] != nil {
			info = ArchiveInfo{Name: all[i].Name, Error: r.cfg.Redact(errs[i].Error())}
		}
		info.Record = all[i].Record
		if info.Overlaps(since, until) {
			page.Archives = append(page.Archives, info)
		}
	}
	return page, ctx.Err()
}

// Report returns the JSON form of a run in the named source.
func (r Run) Report(source string) CleanupRun {
	run := CleanupRun{
		Source: source, Table: r.Job, Owner: r.Owner, Manual: r.Manual, DryRun: r.DryRun, Resumed: r.Resumed,
		StartedAt: r.StartedAt.UTC(), FinishedAt: r.FinishedAt.UTC(), Outcome: r.Outcome, Error: r.Error,
		Deleted: r.Deleted, Partitions: r.Partitions, Archived: r.Archived, Erased: r.Erased,
		Trimmed: r.Trimmed, Needed: r.Needed, Skipped: r.Skipped, LastArchive: r.LastArchive, Kept: r.Kept,
		ArchivesRemoved: r.ArchivesRemoved, ArchivesAbsent: r.ArchivesAbsent, ArchivesKept: r.ArchivesKept, Released: r.Released,
	}
	if r.ID != 0 {
		run.ID = strconv.FormatInt(r.ID, 10)
	}
	return run
}

func describePolicy(policy *Policy) *RetentionPolicy {
	if policy == nil || !policy.hasPeriod() {
		return nil
	}
	p := policy.withDefaults()
	described := &RetentionPolicy{
		PublishedSeconds: p.Published.Seconds(), DiscardedSeconds: p.Discarded.Seconds(), PayloadsSeconds: p.Payloads.Seconds(),
		IntervalSeconds: p.Interval.Seconds(), BatchSize: p.Batch, BusyPercent: int(math.Round(100 * p.Share)),
		Blackouts: []string{}, InBlackout: checkBlackouts(p.Blackouts, time.Now()) != nil, Archived: p.Archive != nil,
		ArchiveKeepSeconds: p.ArchiveKeep.Seconds(),
	}
	for _, w := range p.Blackouts {
		described.Blackouts = append(described.Blackouts, w.String())
	}
	return described
}
