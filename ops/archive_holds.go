package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// archiveHold is a note that protects archives for longer than Policy.ArchiveKeep.
type archiveHold struct {
	archiveNote
	// unconfirmed marks the record of the configured period while no record permits expiry.
	unconfirmed bool
}

func (h archiveHold) String() string {
	switch {
	case h.err != nil:
		return fmt.Sprintf("%s is unreadable: %v", h.file(), h.err)
	case h.unconfirmed:
		return fmt.Sprintf("the archives are older than the period that database %.200q records in notes/, and their earlier period is unknown", h.Database)
	case h.Paused:
		return fmt.Sprintf("cleanup was paused in database %.200q, according to %s", h.Database, h.file())
	case h.KeepSeconds == 0:
		return fmt.Sprintf("database %.200q keeps them forever, according to %s", h.Database, h.file())
	}
	return fmt.Sprintf("database %.200q keeps them for %s, according to %s", h.Database, words.Duration(time.Duration(h.KeepSeconds)*time.Second), h.file())
}

// archiveHolds are in the order in which they are reported.
type archiveHolds []archiveHold

// holds returns what keeps archives from expiring on time.
func (p *archiveProtection) holds(ctx context.Context) (holds archiveHolds) {
	notes := p.notes(ctx)
	for _, n := range notes {
		if n.exceeds(p.policy.ArchiveKeep) {
			holds = append(holds, archiveHold{archiveNote: n})
		}
	}
	if p.policy.ArchiveKeep > 0 && len(p.archives) > 0 && !slices.ContainsFunc(notes, permitsExpiry) {
		unconfirmed := archiveHold{archiveNote{Database: p.instance.Name}, true}
		if i := slices.IndexFunc(notes, p.recordsOwnPeriod); i >= 0 {
			unconfirmed.Database = notes[i].Database
		}
		holds = append(holds, unconfirmed)
	}
	return holds
}

func (hs archiveHolds) String() string {
	const maxReasons = 3
	if len(hs) > 1 { // releasing any other also confirms the period
		hs = slices.DeleteFunc(slices.Clone(hs), func(h archiveHold) bool { return h.unconfirmed })
	}
	reasons := convertAll(hs[:min(len(hs), maxReasons)], archiveHold.String)
	if more := len(hs) - maxReasons; more > 0 {
		reasons = append(reasons, fmt.Sprintf("%d more records keep them", more))
	}
	return strings.Join(reasons, "; and ")
}

// advice requires at least one hold. It begins with the step that cannot lose data.
func (hs archiveHolds) advice(table string) string {
	const separate = "if this database is a copy of another, or has one, give the copy its own retention.archive location, and run `outrider archive forget --all` on the copy. "
	if hs[0].err != nil {
		return separate + "Check the permission to read " + hs[0].file() + ", or restore it from a backup. Delete it only if no database needs these archives"
	}
	return separate + "Only if no database needs this protection any longer, as after you have shortened keep on purpose, preview its release, and then repeat that without --dry-run: " +
		"outrider cleanup run --dry-run --table " + shell.Quote(table) + " --release " + shell.Quote(hs[0].Database)
}

// heldArchives counts the expired archives that are still protected.
type heldArchives struct {
	count int
	holds archiveHolds
}

// withoutHeld returns the expired archives that may be removed, and adds the others to held.
func (p *archiveProtection) withoutHeld(ctx context.Context, expired []opsdb.ArchiveRecord, held *heldArchives) []opsdb.ArchiveRecord {
	holds := p.holds(ctx)
	return slices.DeleteFunc(slices.Clone(expired), func(r opsdb.ArchiveRecord) bool {
		isHeld := false
		for _, h := range holds {
			if !h.keeps(p.now.Sub(r.ArchivedAt)) {
				continue
			}
			isHeld = true
			if !slices.ContainsFunc(held.holds, func(known archiveHold) bool { return known.id == h.id }) {
				held.holds = append(held.holds, h)
			}
		}
		if isHeld {
			held.count++
		}
		return isHeld
	})
}

func (h heldArchives) err(table string) error {
	if h.count == 0 {
		return nil
	}
	return outrider.WithHint(errorf(ErrArchivesProtected, "%d of the expired archives cannot be removed, because %s", h.count, h.holds), h.holds.advice(table))
}
