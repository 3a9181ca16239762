package ops

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// ArchiveRemover is an optional interface of an Archive, which Policy.ArchiveKeep requires.
type ArchiveRemover interface {
	// List returns the names of the stored archives in ascending order.
	List(ctx context.Context) ([]string, error)
	// Remove permanently deletes whatever remains of an archive. It succeeds if nothing does.
	Remove(ctx context.Context, name string) error
}

const (
	minArchiveKeep = 24 * time.Hour
	// maxRefusalTime bounds the time that a run spends on failing removals, which delays the next cleanup of rows.
	maxRefusalTime = time.Minute
)

// earlierClock returns the time by which the age of an archive is judged, so that one wrong clock removes nothing early.
func earlierClock(database time.Time) time.Time {
	if host := time.Now(); host.Before(database) {
		return host
	}
	return database
}

// archiveHorizon returns the time before which written archives have expired, or zero if they are kept forever.
func archiveHorizon(ctx context.Context, policy *Policy, db *opsdb.DB) (time.Time, error) {
	if policy == nil || policy.ArchiveKeep <= 0 {
		return time.Time{}, nil
	}
	now, err := db.Clock(ctx)
	return earlierClock(now).Add(-policy.ArchiveKeep), wrap("read the database's time", err)
}

// archiveExpiry removes the recorded archives that are older than Policy.ArchiveKeep, unless they are still
// protected. An archive's record is replaced last, so that the next run completes an interrupted removal.
type archiveExpiry struct {
	*execution
	storage    ArchiveRemover
	stored     []string
	bounds     recordedBounds
	protection *archiveProtection // nil if the storage has no notes
	held       *heldArchives
}

func (e *execution) expireArchives(ctx context.Context) error {
	storage, ok := e.cfg.Policy.Archive.(ArchiveRemover)
	if !ok || e.cfg.Policy.ArchiveKeep == 0 && e.Release == "" {
		return nil
	}
	x := archiveExpiry{execution: e, storage: storage, held: &heldArchives{}}
	expired, newer, err := x.readRecords(ctx)
	if err == nil && (len(expired) > 0 || e.Release != "") {
		err = x.prepare(ctx)
	}
	if err != nil {
		return wrap("find expired archives", err)
	}
	var misplaced error
	if slices.ContainsFunc(expired, x.absent) && len(newer) > 0 && x.absent(newer[0]) { // no lifecycle rule for this period explains that
		expired = slices.DeleteFunc(expired, x.absent)
		misplaced = outrider.WithHint(fmt.Errorf("expired archives may remain in another location: the storage has neither them nor the newer archive %s", newer[0].Name),
			missingArchivesFix)
	}
	if x.protection != nil {
		if e.Release != "" {
			if err := x.step(ctx, func() error { return e.release(ctx, x.protection) }); err != nil {
				return err
			}
		}
		expired = x.protection.withoutHeld(ctx, expired, x.held)
	}
	err = x.removeAll(ctx, expired)
	if bucket, ok := storage.(interface{ KeepsVersions() bool }); ok && e.run.ArchivesRemoved > 0 && bucket.KeepsVersions() {
		e.run.ArchivesKept = "the bucket has versioning, so the removed archives remain readable until a lifecycle rule expires their noncurrent versions"
	}
	return errors.Join(misplaced, err, x.held.err(e.cfg.Job))
}

// prepare reads what only a run with expired archives or a release needs.
func (x *archiveExpiry) prepare(ctx context.Context) (err error) {
	if x.stored, err = x.storage.List(ctx); err != nil {
		return err
	}
	if x.bounds, err = x.db.Archives.Bounds(ctx, x.cfg.Job); err != nil {
		return err
	}
	if x.protection, err = openProtection(ctx, x.db, x.cfg.Job, x.cfg.Policy); x.protection != nil && x.DryRun {
		return x.protection.assumeUpdates(ctx)
	}
	return err
}

// readRecords returns the table's records, oldest first.
func (x archiveExpiry) readRecords(ctx context.Context) (expired, newer []opsdb.ArchiveRecord, _ error) {
	switch access, err := x.db.Archives.Access(ctx); {
	case err != nil, x.DryRun && !access.Read:
		return nil, nil, err
	case !access.Read:
		return nil, nil, errNoArchiveRecords
	}
	horizon, err := archiveHorizon(ctx, &x.cfg.Policy, x.db)
	if err != nil {
		return nil, nil, err
	}
	records, err := x.db.Archives.List(ctx, x.cfg.Job)
	expired, newer = splitExpired(records, horizon)
	return expired, newer, err
}

func splitExpired(records []opsdb.ArchiveRecord, horizon time.Time) (expired, newer []opsdb.ArchiveRecord) {
	for _, r := range records {
		if r.ArchivedAt.Before(horizon) {
			expired = append(expired, r)
		} else {
			newer = append(newer, r)
		}
	}
	return expired, newer
}

func (x archiveExpiry) absent(r opsdb.ArchiveRecord) bool {
	_, found := slices.BinarySearch(x.stored, r.Name)
	return !found
}

// removeAll continues after the storage refuses a removal, but stops at an error of the database.
func (x archiveExpiry) removeAll(ctx context.Context, expired []opsdb.ArchiveRecord) error {
	var firstRefusal error
	var refusalTime time.Duration
	heldBefore := x.held.count
	for i := 0; i < len(expired) && refusalTime < maxRefusalTime; i++ {
		if firstRefusal != nil { // otherwise the same archives could use up the time of every run
			j := i + rand.IntN(len(expired)-i)
			expired[i], expired[j] = expired[j], expired[i]
		}
		if x.DryRun {
			x.count(expired[i])
			continue
		}
		err := x.step(ctx, func() error {
			if allowed, err := x.stillAllowed(ctx, expired[i]); !allowed {
				return err
			}
			start := time.Now()
			refusal := x.storage.Remove(ctx, expired[i].Name)
			if refusal == nil {
				return x.recordRemoval(ctx, expired[i])
			}
			firstRefusal = cmp.Or(firstRefusal, refusal)
			refusalTime += time.Since(start)
			return ctx.Err()
		})
		if err != nil {
			return errors.Join(err, firstRefusal)
		}
	}
	if firstRefusal == nil {
		return nil
	}
	left := int64(len(expired)-(x.held.count-heldBefore)) - x.run.ArchivesRemoved - x.run.ArchivesAbsent
	return outrider.WithHint(fmt.Errorf("%d of %d expired archives could not be removed: %w", left, len(expired), firstRefusal),
		"check retention.archive, the permission to delete from its storage (s3:DeleteObject in a bucket), and any lock on the files; the next run tries again")
}

// stillAllowed lists the notes again, so that a pause of another database also stops a long run.
func (x archiveExpiry) stillAllowed(ctx context.Context, r opsdb.ArchiveRecord) (bool, error) {
	if x.protection == nil {
		return true, nil
	}
	if err := x.protection.list(ctx); err != nil {
		return false, err
	}
	return len(x.protection.withoutHeld(ctx, []opsdb.ArchiveRecord{r}, x.held)) > 0, nil
}

func (x archiveExpiry) count(r opsdb.ArchiveRecord) {
	if x.absent(r) {
		x.run.ArchivesAbsent++
	} else {
		x.run.ArchivesRemoved++
	}
}

// recordRemoval is not fenced by the lease, because the archive is gone even if the job was paused meanwhile.
func (x archiveExpiry) recordRemoval(ctx context.Context, r opsdb.ArchiveRecord) error {
	entry := AuditRecord{Action: archiveExpireAction, Outcome: auditDone, Reason: "retention", Detail: fmt.Sprintf("archive %s with %d rows", r.Name, r.Events)}
	if x.absent(r) {
		entry.Detail += "; the storage did not list it"
	}
	err := x.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if err := replaceRecords(ctx, x.db, tx, x.cfg.Job, x.bounds, r); err != nil {
			return err
		}
		return x.auditLog().Append(ctx, tx, Actor{Name: "cleanup", Origin: x.cfg.Owner}, entry)
	})
	if err != nil {
		return wrap("record the removal of archive "+r.Name, err)
	}
	x.count(r)
	return x.saveIfDue(ctx)
}

// checkUnrecordedExpiry reports archives that outlive their period because cleanup does not know them.
func (d *Doctor) checkUnrecordedExpiry(ctx context.Context, inventory ArchiveInventory) []Finding {
	i := slices.IndexFunc(inventory.Archives, func(a ArchiveInfo) bool { return a.Record == ArchiveNotRecorded })
	if i < 0 || !inventory.Checked || inventory.ExpiredBefore.IsZero() {
		return nil
	}
	oldest, err := d.cfg.ArchiveCatalog.Describe(ctx, inventory.Archives[i].Name)
	if err != nil || !oldest.ArchivedAt.Before(inventory.ExpiredBefore) {
		return nil
	}
	return []Finding{{Code: "archives-unrecorded",
		Message: "archive " + oldest.Name + " is older than retention.archive.keep, but cleanup removes only archives that this database has recorded",
		Fix:     "unless another database wrote them, remove the old archives that `outrider archive list` shows as not recorded"}}
}
