package ops

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/opskit/readahead"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// The numbers of archives whose bounds are recorded in one transaction, and in one run.
const boundsPerBatch, boundsPerRun = 128, 10_000

// recordArchive precedes the deletion of the archive's events. The table of records is optional.
func (e *execution) recordArchive(ctx context.Context, name string, events int64) error {
	access, err := e.db.Archives.Access(ctx)
	if err != nil || !access.Insert {
		return err
	}
	return e.db.Archives.Add(ctx, e.cfg.Job, name, events, time.Now())
}

// recordBounds lets searches skip archives. They work without that, so a failure does not fail the run.
func (e *execution) recordBounds(ctx context.Context) error {
	archive, ok := e.cfg.Policy.Archive.(archiveSearcher)
	if !ok || e.DryRun {
		return nil
	}
	err := e.updateBounds(ctx, archive)
	if err == nil || ctx.Err() != nil || errors.Is(err, opsdb.ErrRefused) || errors.Is(err, ErrBlackout) {
		return err
	}
	e.cfg.Logger.Warn("cannot record the ranges of some archives, so searches read their manifests", "error", err)
	return nil
}

// updateBounds adds the bounds of recorded archives, newest first, and deletes all other bounds.
func (e *execution) updateBounds(ctx context.Context, archive archiveSearcher) error {
	access, err := e.db.Archives.Access(ctx)
	if err != nil || !access.Read || !access.Insert {
		return err
	}
	records, recordsErr := e.db.Archives.List(ctx, e.cfg.Job)
	unused, boundsErr := e.db.Archives.Bounds(ctx, e.cfg.Job)
	if err := cmp.Or(recordsErr, boundsErr); err != nil {
		return err
	}
	var unknown []string
	for _, r := range slices.Backward(records) {
		if _, ok := unused[r.Name]; !ok && len(unknown) < boundsPerRun {
			unknown = append(unknown, r.Name)
		}
		delete(unused, r.Name)
	}
	return errors.Join(
		e.changeBounds(ctx, e.db.Archives.DeleteBounds, slices.Collect(maps.Keys(unused)), func(name string) (filter.Bounds, error) { return unused[name], nil }),
		e.changeBounds(ctx, e.db.Archives.AddBounds, unknown, func(name string) (filter.Bounds, error) { return archive.Bounds(ctx, name) }))
}

type boundsChange func(ctx context.Context, tx outrider.Execer, table string, bounds map[string]filter.Bounds) error

// changeBounds skips unreadable archives, and stops at a batch without a readable one.
func (e *execution) changeBounds(ctx context.Context, change boundsChange, names []string, read func(string) (filter.Bounds, error)) error {
	for batch := range slices.Chunk(names, boundsPerBatch) {
		found, errs := readahead.All(batch, read)
		bounds := map[string]filter.Bounds{}
		for i, name := range batch {
			if errs[i] == nil {
				bounds[name] = found[i]
			}
		}
		if len(bounds) == 0 {
			return errs[0]
		}
		err := e.step(ctx, func() error {
			return e.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
				if err := e.lease.Save(ctx, tx, e.checkpoint, e.run.Totals); err != nil {
					return err
				}
				return change(ctx, tx, e.cfg.Job, bounds)
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// archivesOutside returns the archives whose recorded bounds mayMatch rejects.
func archivesOutside(ctx context.Context, db *opsdb.DB, table string, mayMatch func(filter.Bounds) bool) (map[string]bool, error) {
	var bounds map[string]filter.Bounds
	access, err := db.Archives.Access(ctx)
	if access.Read {
		bounds, err = db.Archives.Bounds(ctx, table)
	}
	outside := make(map[string]bool, len(bounds))
	for name, b := range bounds {
		outside[name] = !mayMatch(b)
	}
	return outside, wrap("read the ranges of archives", err)
}

// ArchiveInventoryBetween is ArchiveInventory without the archives that are recorded as having
// no event from since to before until. A zero time is no bound.
func (r *Retention) ArchiveInventoryBetween(ctx context.Context, since, until time.Time) (ArchiveInventory, error) {
	inventory, err := r.ArchiveInventory(ctx)
	if err != nil || since.IsZero() && until.IsZero() {
		return inventory, err
	}
	outside, err := archivesOutside(ctx, r.db, r.cfg.Table, func(b filter.Bounds) bool { return b.Created.OverlapsPeriod(since, until) })
	inventory.Archives = slices.DeleteFunc(inventory.Archives, func(a ArchiveInfo) bool { return outside[a.Name] })
	return inventory, err
}

// Overlaps reports whether the archive may have an event from since to before until. A zero time is no bound.
func (a ArchiveInfo) Overlaps(since, until time.Time) bool {
	return filter.TimeSpan(a.Created.Min, a.Created.Max).OverlapsPeriod(since, until)
}

// Period parses Since and Until. An empty one gives the zero time. The error is ErrInvalid.
func (req ArchivesRequest) Period(now time.Time) (since, until time.Time, err error) {
	since, sinceOK := filter.ParseTime(req.Since, now)
	until, untilOK := filter.ParseTime(req.Until, now)
	if !sinceOK || !untilOK || !until.IsZero() && !since.Before(until) {
		err = errorf(ErrInvalid, "since %.40q and until %.40q are not a period; "+
			"use an age (7d), a date (2026-01-31) or a time (2026-01-31T09:00:00Z), with since before until", req.Since, req.Until)
	}
	return since, until, err
}
