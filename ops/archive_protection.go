package ops

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const protectionTimeout = 20 * time.Second

// archiveProtection keeps the protection records of one table up to date.
//
// A copy of a database has the original's list of archives, so that list does not prove that an archive may be removed.
// Each period and each pause is therefore recorded next to the archives, and the longest protection applies to all
// related databases. Only an operator ends a record: by RunOptions.Release, or by resuming on the server that was paused.
//
// A copy can also be the first to write a record, for example if the original no longer cleans the table. A record therefore
// permits expiry only if it was written with the first archive, continues a period of release 0.9.0, or comes from an operator.
type archiveProtection struct {
	noteDirectory
	db       *opsdb.DB
	table    string
	policy   Policy
	instance opsdb.Instance
	servers  []string // the IDs of this server, if a pause is involved
	now      time.Time
	archives []opsdb.ArchiveRecord
}

// openProtection returns nil if the storage has no notes, or the database has never recorded an archive.
func openProtection(ctx context.Context, db *opsdb.DB, table string, policy Policy) (*archiveProtection, error) {
	storage, ok := policy.Archive.(noteStorage)
	if !ok {
		return nil, nil
	}
	ledger, err := readArchiveLedger(ctx, db, table)
	history := ledger.history()
	if err != nil || len(history) == 0 {
		return nil, err
	}
	p := &archiveProtection{db: db, table: table, policy: policy, archives: ledger.records,
		noteDirectory: noteDirectory{storage: storage, history: history, read: map[string]archiveNote{}}}
	if err := p.list(ctx); errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	// The state is read after the notes, so that it is not older than any listed record of a pause.
	if p.instance, err = db.Jobs.Instance(ctx, table); err != nil {
		return nil, wrap("identify the database", err)
	}
	p.now = earlierClock(p.instance.Now)
	if p.paused() || slices.ContainsFunc(p.notes(ctx), isPause) {
		p.servers = p.serverIDs(ctx)
	}
	return p, nil
}

func (p *archiveProtection) notes(ctx context.Context) []archiveNote { return p.current(ctx, p.now) }

func (p *archiveProtection) paused() bool { return !p.instance.PausedAt.IsZero() }

// recordsOwnPeriod reports whether n is a record of the configured period, by any related database.
func (p *archiveProtection) recordsOwnPeriod(n archiveNote) bool {
	return n.isRecord() && n.err == nil && !n.Paused && n.KeepSeconds == p.policy.ArchiveKeep.Seconds()
}

// recordsOwnPause reports whether n is this server's record of the current pause. A copy
// that has inherited the pause writes its own, so that its resume ends only that one.
func (p *archiveProtection) recordsOwnPause(n archiveNote) bool {
	return n.PausedAt.Equal(p.instance.PausedAt) && p.wrote(n)
}

// wrote reports whether n is a record of a pause on this server.
func (p *archiveProtection) wrote(n archiveNote) bool {
	return slices.ContainsFunc(n.Servers, func(id string) bool { return slices.Contains(p.servers, id) })
}

func (p *archiveProtection) periodRecord(permitsExpiry bool) archiveNote {
	return p.newRecord(archiveNote{Database: p.instance.Name, KeepSeconds: p.policy.ArchiveKeep.Seconds(), PermitsExpiry: permitsExpiry})
}

func isPause(n archiveNote) bool { return n.Paused }

func permitsExpiry(n archiveNote) bool { return n.PermitsExpiry }

// updates returns the notes that are due. New records come first, so that a failed write leaves no gap in the protection.
// justWritten is the archive that the caller has just written, if any.
func (p *archiveProtection) updates(ctx context.Context, justWritten string) (due []archiveNote, _ error) {
	notes := p.notes(ctx)
	for _, n := range notes {
		if n.isRecord() && n.err != nil && !errors.Is(n.err, errDamagedNote) { // otherwise each attempt would add a record
			return nil, wrap("read "+n.file(), n.err)
		}
	}
	if len(p.archives) > 0 {
		due = p.missingRecords(ctx, notes, justWritten)
	}
	mayExpire := slices.ContainsFunc(slices.Concat(notes, due), permitsExpiry)
	for _, n := range notes {
		ended := n.id == p.startID() && mayExpire && !p.paused() && n.exceeds(p.policy.ArchiveKeep) // as under 0.9.0, which wrote it
		if p.wrote(n) && !p.recordsOwnPause(n) {
			var err error
			if ended, err = p.resumed(ctx, n); err != nil {
				return nil, err
			}
		}
		if ended {
			due = append(due, n.end(p.instance.Name))
		}
	}
	return due, nil
}

func (p *archiveProtection) missingRecords(ctx context.Context, notes []archiveNote, justWritten string) (missing []archiveNote) {
	if p.paused() && !slices.ContainsFunc(notes, p.recordsOwnPause) {
		missing = append(missing, p.newRecord(archiveNote{Database: p.instance.Name, Paused: true, PausedAt: p.instance.PausedAt, Servers: p.servers}))
	}
	keep, isFirst := p.policy.ArchiveKeep, len(p.archives) == 1 && p.archives[0].Name == justWritten
	permits := keep > 0 && !slices.ContainsFunc(notes, permitsExpiry) && (isFirst || p.hasLapsingNoteWithin(ctx, keep))
	if permits || !slices.ContainsFunc(notes, p.recordsOwnPeriod) {
		missing = append(missing, p.periodRecord(permits))
	}
	return missing
}

// startID identifies the table until its server restarts. It is also the ID of the notes that 0.9.0 wrote since that start.
func (p *archiveProtection) startID() string { return shortHash(p.instance.Identity + " " + p.table) }

// serverIDs adds an ID that survives a restart, if one is known. A snapshot can report the same about itself as the
// original, so that ID also covers this host and the address at which it reaches the server.
func (p *archiveProtection) serverIDs(ctx context.Context) []string {
	ids := []string{p.startID()}
	if p.policy.DatabaseAddress == "" {
		return ids
	}
	if installation, err := p.db.Jobs.Installation(ctx); err == nil { // a managed server can refuse it
		ids = append(ids, shortHash(installation+" "+p.instance.Name+" "+p.policy.DatabaseAddress+" "+p.table))
	}
	return ids
}

// resumed reports whether an operator has ended a recorded pause in this database.
// It consults the audit log, because restoring an older backup into the same server also removes the pause.
func (p *archiveProtection) resumed(ctx context.Context, pause archiveNote) (bool, error) {
	const maxPauses = 100
	pauses, err := p.db.Audit.Rows(ctx, opsdb.AuditFilter{Table: p.table, Action: cleanupPauseAction}, maxPauses)
	var resumes []opsdb.AuditRow
	if err == nil {
		resumes, err = p.db.Audit.Rows(ctx, opsdb.AuditFilter{Table: p.table, Action: cleanupResumeAction}, 1)
	}
	if err != nil && !sqldb.IsDenied(err) {
		return false, wrap("read the audit log", err)
	}
	return len(resumes) > 0 && !resumes[0].At.Before(pause.PausedAt) &&
		slices.ContainsFunc(pauses, func(entry opsdb.AuditRow) bool { return entry.At.Sub(pause.PausedAt).Abs() < time.Minute }), nil
}

// assumeUpdates shows a preview the records that a run would find.
func (p *archiveProtection) assumeUpdates(ctx context.Context) error {
	due, err := p.updates(ctx, "")
	p.assume(due...)
	return err
}

// protectArchives writes the records that are due for a table. It returns nil without an error if there is nothing to
// protect. The error is fs.ErrNotExist if the archive's directory does not exist on this host.
func protectArchives(ctx context.Context, db *opsdb.DB, table string, policy Policy, justWritten string) (*archiveProtection, error) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(protectionTimeout))
	defer cancel()
	p, err := openProtection(ctx, db, table, policy)
	var due []archiveNote
	if p != nil {
		due, err = p.updates(ctx, justWritten)
	}
	if len(due) > 0 {
		err = p.write(ctx, due...)
	}
	return p, outrider.WithHint(wrap("update the records that protect the archives from copies of this database", err),
		"check the permission to list, read and write notes/ at the archive's location, and run: outrider cleanup run")
}

const recordedLater = "; a running relay records the change, and so does the next `outrider cleanup run`"

// recordPauseChange updates the records after a pause has begun or ended. It returns a warning if that
// fails, or if the record of a pause remains although cleanup is not paused.
func recordPauseChange(ctx context.Context, db *opsdb.DB, table string, policy Policy) (warning string) {
	p, err := protectArchives(ctx, db, table, policy, "")
	if err != nil {
		return "cannot " + err.Error() + recordedLater
	} else if p == nil || p.paused() || policy.ArchiveKeep == 0 {
		return ""
	}
	pauses := slices.DeleteFunc(p.holds(ctx), func(h archiveHold) bool { return !h.Paused })
	if len(pauses) == 0 {
		return ""
	}
	return "no archive expires yet, because " + pauses.String() + ". Resuming ends that record only on the server that wrote it, " +
		"and this one cannot be told from a copy. Next, " + pauses.advice(table)
}
