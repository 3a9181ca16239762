package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// checkArchiveNotes reports the notes that delay expiry, and the lack of one that protects this database's archives.
func (d *Doctor) checkArchiveNotes(ctx context.Context, inventory ArchiveInventory) (findings []Finding) {
	if !slices.ContainsFunc(inventory.Archives, func(a ArchiveInfo) bool { return a.Record == ArchiveRecorded }) {
		return nil
	}
	notes, err := openNotes(ctx, d.service.Retention.db, d.cfg.Table, *d.cfg.Retention)
	if err != nil {
		return []Finding{ErrorFinding("archive-unavailable", err)}
	} else if notes == nil {
		return nil
	}
	protects := func(n archiveNote) bool {
		return n.err == nil && (n.KeepSeconds == 0 || notes.own.KeepSeconds > 0 && n.KeepSeconds >= notes.own.KeepSeconds)
	}
	if !slices.ContainsFunc(notes.related(ctx), protects) {
		findings = append(findings, Finding{Code: "archives-unprotected",
			Message: "no readable note at the archive's location states this database's period or pause, so a copy of the database could remove archives that this one keeps",
			Fix:     "a relay with this configuration writes the note, and so does each `outrider cleanup run`, also during a pause; if they cannot, they report why"})
	}
	var kept keptArchives
	expired, _ := splitExpired(notes.records, inventory.ExpiredBefore)
	notes.withoutKept(ctx, expired, &kept)
	if kept.count == 0 {
		return findings
	}
	fix := "give a copy of a database its own retention.archive location, and run `outrider archive forget --all` on the copy. " +
		"A note that its database stops renewing, as after a restart or failover, lapses in 30 days"
	if note := kept.notes[0]; notes.own.writtenAt.Sub(note.writtenAt) > 2*noteInterval { // its database may otherwise be the original, in use
		fix += ". Only if you are sure that no other database needs these archives, delete notes/" + note.writer + "-*"
	}
	return append(findings, Finding{Code: "archive-expiry-delayed", Message: kept.String(), Fix: fix})
}

// leftoverLister is what package archive adds to Archive.
type leftoverLister interface {
	ListLeftovers(ctx context.Context, before time.Time) ([]string, error)
}

// checkArchiveLeftovers reports data that neither expiry nor the archive commands see.
func (d *Doctor) checkArchiveLeftovers(ctx context.Context, inventory ArchiveInventory) []Finding {
	const maxNamed = 20
	lister, ok := d.cfg.Retention.Archive.(leftoverLister)
	if !ok {
		return nil
	}
	leftovers, err := lister.ListLeftovers(ctx, d.earliestRunningCleanup(ctx))
	if err != nil && !sqldb.IsTableDenied(err) { // a viewer cannot read archived events
		return []Finding{ErrorFinding("archive-unavailable", err)}
	}
	for _, a := range inventory.Archives {
		if a.Record.Absent() { // it is reported as missing, or the next cleanup removes it
			leftovers = slices.DeleteFunc(leftovers, func(path string) bool { return strings.Contains(path, a.Name) })
		}
	}
	if len(leftovers) == 0 {
		return nil
	}
	names := strings.Join(leftovers[:min(len(leftovers), maxNamed)], ", ")
	if more := len(leftovers) - maxNamed; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return []Finding{{Code: "archive-leftovers", Message: "the archive's storage has incomplete data, which can contain payloads and never expires: " + names,
		Fix: "an interrupted cleanup leaves such data, and archives those events again. But if only its manifest was lost, it is the only copy, " +
			"so inspect it before you delete it; see docs/reference/archive-format.md#maintenance"}}
}

// earliestRunningCleanup returns a time before all archives that are being written, or zero if no cleanup is running.
// It covers all jobs, because archives in a table share their rows' table.
func (d *Doctor) earliestRunningCleanup(ctx context.Context) (earliest time.Time) {
	jobs := d.service.Retention.db.Jobs
	names, _ := jobs.Names(ctx) // checkRetention reports a failure to read these tables
	for _, name := range names {
		runs, _ := jobs.History(ctx, name, 1)
		if len(runs) == 0 || Outcome(runs[0].Outcome) != Running {
			continue
		}
		if start := runs[0].StartedAt.Add(-serverLimits.ClockSkew); earliest.IsZero() || start.Before(earliest) {
			earliest = start
		}
	}
	return earliest
}
