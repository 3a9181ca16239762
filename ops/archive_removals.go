package ops

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const archiveExpireAction = "archive.expire"

// archiveLedger is what a database has recorded about the events that have left a table.
type archiveLedger struct {
	access   opsdb.ArchiveRecordAccess
	records  []opsdb.ArchiveRecord // by name
	removals []opsdb.Removal
}

// readArchiveLedger returns an empty ledger if its table is missing or cannot be read.
func readArchiveLedger(ctx context.Context, db *opsdb.DB, table string) (l archiveLedger, err error) {
	l.access, err = db.Archives.Access(ctx)
	if l.access.Read {
		l.records, err = db.Archives.List(ctx, table) // first, because a record becomes a removal
	}
	if l.access.Read && err == nil {
		l.removals, err = db.Archives.Removals(ctx, table)
	}
	return l, wrap("read the recorded archives", err)
}

// history returns the names of the recorded and the removed archives, oldest first.
func (l archiveLedger) history() []string {
	names := convertAll(l.records, func(r opsdb.ArchiveRecord) string { return r.Name })
	for _, r := range l.removals {
		if !r.ArchivedAt.IsZero() {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return names
}

// recordedBounds has the bounds of a table's archives, by name.
type recordedBounds map[string]filter.Bounds

// of falls back on the time of writing, because cleanup records the bounds later than the archive.
func (b recordedBounds) of(r opsdb.ArchiveRecord) filter.Bounds {
	if bounds, ok := b[r.Name]; ok {
		return bounds
	}
	return filter.CreatedBefore(r.ArchivedAt)
}

func (b recordedBounds) removalOf(r opsdb.ArchiveRecord) opsdb.Removal {
	return opsdb.Removal{Name: r.Name, ArchivedAt: r.ArchivedAt, Bounds: b.of(r)}
}

// replaceRecords turns the records of at most 1,000 absent archives into removals.
func replaceRecords(ctx context.Context, db *opsdb.DB, tx outrider.Execer, table string, bounds recordedBounds, records ...opsdb.ArchiveRecord) error {
	if err := db.Archives.Delete(ctx, tx, table, convertAll(records, func(r opsdb.ArchiveRecord) string { return r.Name })); err != nil {
		return err
	}
	return db.Archives.AddRemovals(ctx, tx, table, convertAll(records, bounds.removalOf)...)
}

// recordUnarchivedDeletion records up to which time the run deletes delivered events without an archive.
// Only previews use that, so a failure does not stop the run.
func (e *execution) recordUnarchivedDeletion(ctx context.Context) {
	ledger, err := readArchiveLedger(ctx, e.db, e.cfg.Job)
	if err == nil && ledger.access.Read && ledger.access.Insert {
		err = e.advanceUnarchivedRemoval(ctx, ledger)
	}
	if err != nil && ctx.Err() == nil {
		e.cfg.Logger.Warn("cannot record which period is deleted, so previews do not mention it", "error", err)
	}
}

func (e *execution) advanceUnarchivedRemoval(ctx context.Context, ledger archiveLedger) error {
	next := opsdb.Removal{Name: "unarchived", Bounds: filter.CreatedBefore(e.lease.StartedAt.Add(-e.cfg.Policy.Published))}
	earlier := slices.DeleteFunc(ledger.removals, func(r opsdb.Removal) bool { return !r.ArchivedAt.IsZero() })
	if slices.ContainsFunc(earlier, func(r opsdb.Removal) bool { return r.Bounds.Created.Max >= next.Bounds.Created.Max }) {
		return nil // an earlier run had a shorter period
	}
	return e.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if err := e.db.Archives.DeleteRemovals(ctx, tx, e.cfg.Job, earlier...); err != nil {
			return err
		}
		return e.db.Archives.AddRemovals(ctx, tx, e.cfg.Job, next)
	})
}

// auditedRemovals returns the newest archive that has expired without a record of its removal, if there is one.
// Release 0.8.0 left only an audit entry, and an archive's name begins with the time at which it was written.
func auditedRemovals(ctx context.Context, db *opsdb.DB, table string, removals []opsdb.Removal) ([]opsdb.Removal, error) {
	rows, err := db.Audit.Rows(ctx, opsdb.AuditFilter{Table: table, Action: archiveExpireAction}, len(removals)+1)
	if err != nil && !sqldb.IsDenied(err) {
		return nil, wrap("read the audit log", err)
	}
	recorded := map[string]bool{}
	for _, r := range removals {
		recorded[r.Name] = true
	}
	for _, row := range rows {
		var entry AuditRecord
		var name string
		_ = json.Unmarshal([]byte(row.Details), &entry) // audit verify reports a damaged entry
		if _, err := fmt.Sscanf(entry.Detail, "archive %s", &name); err != nil || recorded[name] {
			continue
		}
		prefix, _, _ := strings.Cut(name, "-")
		writtenAt, err := time.Parse(noteTime, prefix)
		if err != nil {
			writtenAt = row.At
		}
		return []opsdb.Removal{{Name: name, ArchivedAt: writtenAt, Bounds: filter.CreatedBefore(writtenAt)}}, nil
	}
	return nil, nil
}
