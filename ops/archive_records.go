package ops

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// ArchiveRecordState compares an archive's storage with the database's list of archives.
type ArchiveRecordState string

// The values of ArchiveRecordState.
const (
	// ArchiveRecorded is an archive that is both stored and recorded.
	ArchiveRecorded ArchiveRecordState = "recorded"
	// ArchiveNotRecorded is a stored archive whose loss would not be noticed.
	ArchiveNotRecorded ArchiveRecordState = "not_recorded"
	// ArchiveMissing is a recorded archive that the storage does not list.
	ArchiveMissing ArchiveRecordState = "missing"
	// ArchiveExpired replaces ArchiveMissing for an archive that is older than Policy.ArchiveKeep.
	// The next cleanup deletes its record.
	ArchiveExpired ArchiveRecordState = "expired"
)

// Absent reports whether the storage does not list the archive.
func (s ArchiveRecordState) Absent() bool { return s == ArchiveMissing || s == ArchiveExpired }

// ArchiveInventory has the archives that are stored, recorded, or both.
type ArchiveInventory struct {
	// Archives are in the order of their names. Only Name and Record are set, and for an
	// absent archive also Events and ArchivedAt. A missing one has an Error.
	Archives []ArchiveInfo
	// Checked is false if the table of records does not exist or cannot be read. Missing
	// archives are then not detected.
	Checked bool
	// ExpiredBefore is the time before which written archives have expired. It is zero without Policy.ArchiveKeep.
	ExpiredBefore time.Time
}

// Missing returns the archives that are recorded, and neither stored nor expired.
func (i ArchiveInventory) Missing() []ArchiveInfo {
	return slices.DeleteFunc(slices.Clone(i.Archives), func(a ArchiveInfo) bool { return a.Record != ArchiveMissing })
}

// ArchiveInventory compares the storage with the archives that cleanup has recorded. It
// reads no manifest. Without ServiceConfig.ArchiveCatalog, it is empty.
func (r *Retention) ArchiveInventory(ctx context.Context) (ArchiveInventory, error) {
	return archiveInventory(ctx, r.cfg, r.db)
}

func archiveInventory(ctx context.Context, cfg ServiceConfig, db *opsdb.DB) (inventory ArchiveInventory, err error) {
	if cfg.ArchiveCatalog == nil {
		return inventory, nil
	}
	// The records are read first, because a running cleanup stores an archive before it records it.
	var records []opsdb.ArchiveRecord
	access, err := db.Archives.Access(ctx)
	if inventory.Checked = access.Read; access.Read {
		records, err = db.Archives.List(ctx, cfg.Table)
	}
	if err != nil {
		return inventory, wrap("read the recorded archives", err)
	}
	names, err := cfg.ArchiveCatalog.List(ctx)
	if err != nil {
		return inventory, err
	}
	// The time is read last, so that an archive that cleanup has just removed is not missing.
	if inventory.ExpiredBefore, err = archiveHorizon(ctx, cfg.Retention, db); err != nil {
		return inventory, err
	}
	stored := make(map[string]int, len(names))
	for i, name := range names {
		stored[name], inventory.Archives = i, append(inventory.Archives, ArchiveInfo{Name: name, Record: ArchiveNotRecorded})
	}
	for _, record := range records {
		if i, ok := stored[record.Name]; ok {
			inventory.Archives[i].Record = ArchiveRecorded
			continue
		}
		if record.ArchivedAt.Before(inventory.ExpiredBefore) {
			inventory.Archives = append(inventory.Archives, ArchiveInfo{Name: record.Name, Record: ArchiveExpired, Events: record.Events, ArchivedAt: record.ArchivedAt})
			continue
		}
		inventory.Archives = append(inventory.Archives, ArchiveInfo{
			Name: record.Name, Record: ArchiveMissing, Events: record.Events, ArchivedAt: record.ArchivedAt,
			Error: fmt.Sprintf("missing: cleanup wrote it with %d rows, but the storage does not list it", record.Events),
		})
	}
	slices.SortFunc(inventory.Archives, func(a, b ArchiveInfo) int { return strings.Compare(a.Name, b.Name) })
	return inventory, nil
}

// ForgetArchivesRequest selects missing and expired archives by exactly one of Names, OlderThan and All.
type ForgetArchivesRequest struct {
	Names []string
	// OlderThan selects those that were written more than this long ago.
	OlderThan time.Duration
	All       bool
	// Reason is recorded in the audit log.
	Reason string
}

// ForgetArchives acknowledges that archives were removed on purpose, so that they are no longer
// reported as missing. It returns them. It never changes the storage, and refuses to forget
// an archive that is still stored.
func (r *Retention) ForgetArchives(ctx context.Context, actor Actor, req ForgetArchivesRequest) ([]ArchiveInfo, error) {
	if err := checkRequester(actor, req.Reason); err != nil {
		return nil, err
	}
	inventory, err := r.ArchiveInventory(ctx)
	if err != nil {
		return nil, err
	}
	if !inventory.Checked {
		return nil, errNoArchiveRecords
	}
	chosen, err := req.choose(inventory)
	if err != nil || len(chosen) == 0 {
		return chosen, err
	}
	bounds, err := r.db.Archives.Bounds(ctx, r.cfg.Table)
	if err != nil {
		return nil, wrap("read the ranges of archives", err)
	}
	audit := &AuditLog{cfg: r.cfg, db: r.db}
	record := AuditRecord{Action: "archive.forget", Outcome: auditDone, Reason: req.Reason, Detail: describeArchives(chosen)}
	err = r.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		for records := range slices.Chunk(convertAll(chosen, ArchiveInfo.record), store.MaxRows) {
			if err := replaceRecords(ctx, r.db, tx, r.cfg.Table, bounds, records...); err != nil {
				return err
			}
		}
		return audit.Append(ctx, tx, actor, record)
	})
	if err != nil {
		return nil, wrap("forget archives", err)
	}
	return chosen, nil
}

// record requires an absent archive.
func (a ArchiveInfo) record() opsdb.ArchiveRecord {
	return opsdb.ArchiveRecord{Name: a.Name, Events: a.Events, ArchivedAt: a.ArchivedAt}
}

func (req ForgetArchivesRequest) choose(inventory ArchiveInventory) ([]ArchiveInfo, error) {
	given := slices.DeleteFunc([]bool{len(req.Names) > 0, req.OlderThan > 0, req.All}, func(set bool) bool { return !set })
	if len(given) != 1 || req.OlderThan < 0 {
		return nil, errorf(ErrInvalid, "specify exactly one of archive names, a positive age or all")
	}
	for _, name := range req.Names {
		switch i := slices.IndexFunc(inventory.Archives, func(a ArchiveInfo) bool { return a.Name == name }); {
		case i < 0:
			return nil, errorf(ErrNotFound, "no archive named %.128q is recorded", name)
		case !inventory.Archives[i].Record.Absent():
			return nil, outrider.WithHint(errorf(ErrConflict, "archive %s is still stored", name), "remove its manifest and data first")
		}
	}
	return slices.DeleteFunc(inventory.Archives, func(a ArchiveInfo) bool {
		return !a.Record.Absent() || !req.All && !slices.Contains(req.Names, a.Name) && (req.OlderThan == 0 || time.Since(a.ArchivedAt) <= req.OlderThan)
	}), nil
}

// describeArchives summarizes at least one archive, in the order of their names.
func describeArchives(archives []ArchiveInfo) string {
	var events int64
	for _, a := range archives {
		events += a.Events
	}
	if len(archives) == 1 {
		return fmt.Sprintf("archive %s with %d rows", archives[0].Name, events)
	}
	return fmt.Sprintf("%d archives with %d rows, from %s to %s", len(archives), events, archives[0].Name, archives[len(archives)-1].Name)
}

const archiveRecordsFix = "run outrider migrate up --set ops, and grant SELECT, INSERT and DELETE on outbox_archive_records to the role that runs cleanup"

const missingArchivesFix = "check retention.archive and restore the files from a backup. " +
	"If they were removed on purpose, name them or use --older-than: outrider archive forget NAME"

var errNoArchiveRecords = outrider.WithHint(errorf(ErrNoOpsTables, "table outbox_archive_records is missing or cannot be read"), archiveRecordsFix)

// ArchiveWriteChecker is an optional interface of an ArchiveCatalog, which Doctor uses.
type ArchiveWriteChecker interface {
	// CheckWrite returns an error if the storage refuses a write. It must not create an archive.
	CheckWrite(ctx context.Context) error
}

func (d *Doctor) checkArchiveWrite(ctx context.Context) []Finding {
	checker, ok := d.cfg.ArchiveCatalog.(ArchiveWriteChecker)
	if !ok {
		return nil
	}
	if err := checker.CheckWrite(ctx); err != nil {
		return []Finding{{Code: "archive-unwritable", Message: "a test upload failed, so cleanup cannot archive with these settings: " + err.Error(),
			Fix: cmp.Or(outrider.Hint(err), "check retention.archive and the permission to write to its storage")}}
	}
	return nil
}

// ArchiveDataChecker is an optional interface of an ArchiveCatalog, which Doctor uses.
type ArchiveDataChecker interface {
	// ListWithoutData returns the names of the archives that have a manifest but no data, in ascending order.
	ListWithoutData(ctx context.Context) ([]string, error)
}

func (d *Doctor) checkArchiveData(ctx context.Context, expiredBefore time.Time) []Finding {
	checker, ok := d.cfg.ArchiveCatalog.(ArchiveDataChecker)
	if !ok {
		return nil
	}
	names, err := checker.ListWithoutData(ctx)
	if err != nil && !sqldb.IsTableDenied(err) { // a viewer cannot read archived events
		return []Finding{ErrorFinding("archive-unavailable", err)}
	}
	var lost []ArchiveInfo
	for _, name := range names {
		if info, err := d.cfg.ArchiveCatalog.Describe(ctx, name); err == nil && info.Events > 0 && !info.ArchivedAt.Before(expiredBefore) { // otherwise it is being removed, empty or expired
			lost = append(lost, info)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return []Finding{{Code: "archive-missing", Message: "the storage has the manifest but not the data of " + describeArchives(lost),
		Fix: "restore the data from a backup. If it was removed on purpose, remove the manifest too, and run: outrider archive forget NAME"}}
}

func (d *Doctor) checkArchives(ctx context.Context) []Finding {
	inventory, err := d.service.ArchiveInventory(ctx)
	if err != nil {
		return []Finding{{Code: "archive-unavailable", Message: err.Error(),
			Fix: "check retention.archive and access to its storage; nothing is deleted until archiving works"}}
	}
	findings := slices.Concat(d.checkArchiveWrite(ctx), d.checkArchiveData(ctx, inventory.ExpiredBefore), d.checkUnrecordedExpiry(ctx, inventory),
		d.checkArchiveProtection(ctx, inventory), d.checkArchiveLeftovers(ctx, inventory))
	switch missing := inventory.Missing(); {
	case len(missing) > 0:
		return append(findings, Finding{Code: "archive-missing", Message: "missing from the storage: " + describeArchives(missing), Fix: missingArchivesFix})
	case d.cfg.ArchiveCatalog == nil:
		return nil
	}
	if access, err := d.service.Retention.db.Archives.Access(ctx); err == nil && (!access.Read || !access.Insert) {
		return append(findings, Finding{Code: "archives-unrecorded", Fix: archiveRecordsFix,
			Message: "table outbox_archive_records is missing, or this role cannot read and write it, so a lost archive would not be noticed"})
	}
	return findings
}
