package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// checkArchiveProtection reports the lack of a record that protects this database's archives, and the records that delay expiry.
func (d *Doctor) checkArchiveProtection(ctx context.Context, inventory ArchiveInventory) (findings []Finding) {
	if !slices.ContainsFunc(inventory.Archives, func(a ArchiveInfo) bool { return a.Record == ArchiveRecorded }) {
		return nil
	}
	p, err := openProtection(ctx, d.service.Retention.db, d.cfg.Table, *d.cfg.Retention)
	if err != nil {
		return []Finding{ErrorFinding("archive-unavailable", err)}
	} else if p == nil {
		return nil
	}
	protects := func(n archiveNote) bool {
		keep := p.policy.ArchiveKeep
		return n.err == nil && (n.KeepSeconds == 0 || !p.paused() && keep > 0 && n.keeps(keep))
	}
	if !slices.ContainsFunc(p.notes(ctx), protects) {
		findings = append(findings, Finding{Code: "archives-unprotected",
			Message: "no readable record at the archive's location states this database's period or pause, so a copy of the database could remove archives that this one keeps",
			Fix:     "a relay with this configuration writes the record, and so does each `outrider cleanup run`, also during a pause; if they cannot, they report why"})
	}
	if err := p.assumeUpdates(ctx); err != nil {
		return append(findings, ErrorFinding("archive-unavailable", err))
	}
	holds := p.holds(ctx)
	if len(holds) == 0 || p.paused() || p.policy.ArchiveKeep == 0 {
		return findings
	}
	return append(findings, Finding{Code: "archive-expiry-delayed", Fix: holds.advice(d.cfg.Table),
		Message: "archives do not expire after retention.archive.keep, because " + holds.String()})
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
	recorded, _ := jobs.Recorded(ctx) // checkRetention reports a failure to read these tables
	for _, job := range recorded {
		runs, _ := jobs.History(ctx, job.Name, 1)
		if len(runs) == 0 || Outcome(runs[0].Outcome) != Running {
			continue
		}
		if start := runs[0].StartedAt.Add(-serverLimits.ClockSkew); earliest.IsZero() || start.Before(earliest) {
			earliest = start
		}
	}
	return earliest
}
