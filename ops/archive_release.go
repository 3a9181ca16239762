package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
)

const archiveReleaseAction = "archive.release"

// release ends the holds of the database that RunOptions.Release names, so that the configured period applies.
func (e *execution) release(ctx context.Context, p *archiveProtection) error {
	holds := slices.DeleteFunc(p.holds(ctx), func(h archiveHold) bool { return h.err != nil || h.Database != e.Release })
	if len(holds) == 0 {
		return nil
	}
	notes := []archiveNote{p.periodRecord(true)} // first, so that the archives are never without a record
	for _, h := range holds {
		if !h.unconfirmed {
			notes = append(notes, h.end(p.instance.Name))
		}
	}
	released := strings.Join(convertAll(holds, archiveHold.String), "; and ")
	if e.DryRun {
		p.assume(notes...)
	} else if err := e.writeRelease(ctx, p, released, notes); err != nil {
		return wrap("release the archives", err)
	}
	e.released = released
	return nil
}

// writeRelease records the attempt first, so that no release lacks an audit entry.
func (e *execution) writeRelease(ctx context.Context, p *archiveProtection, released string, notes []archiveNote) error {
	by := e.By
	by.Name = cmp.Or(by.Name, e.cfg.Owner)
	entry := AuditRecord{Action: archiveReleaseAction, Outcome: auditStarted,
		Detail: "keep: " + describePeriod(e.cfg.Policy.ArchiveKeep) + previousPeriods + released}
	if err := e.auditLog().Record(ctx, by, entry); err != nil {
		return err
	}
	entry.Outcome = auditDone
	err := p.write(ctx, notes...)
	if err != nil {
		entry.Outcome = auditFailed
	}
	return errors.Join(err, e.auditLog().Record(context.WithoutCancel(ctx), by, entry))
}
