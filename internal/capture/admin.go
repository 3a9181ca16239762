package capture

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Errors of Admin and Status.Err, for errors.Is.
var (
	ErrNotInstalled = errors.New("capture is not installed")
	ErrLost         = errors.New("capture has stopped")
	ErrMismatch     = errors.New("capture cannot continue")
	ErrUnknown      = errors.New("capture cannot be verified")
	ErrIntact       = errors.New("capture is intact, so there is nothing to resync")
)

// Admin installs, repairs and removes capture. Calls on one database run one at a time,
// and an interrupted call can be repeated.
type Admin struct {
	DB DB
	// Log is the Mechanism of that mode.
	Log Mechanism
	// Warn receives each warning before the step to which it applies. Optional.
	Warn func(string)
	// CreateOnly makes Install check an installed capture instead of updating it.
	CreateOnly bool
	// Unattended makes Install return ErrCopyTooLarge instead of copying many rows while it holds a lock.
	Unattended bool
	// BeforeCopy receives the number of rows that Install is about to copy from an adopted table,
	// before it locks that table. It is optional, and does not apply with Unattended.
	BeforeCopy func(table string, rows int64)
}

// Result describes an installation or a resync.
type Result struct {
	Changed bool  `json:"changed"`
	Copied  int64 `json:"copied"`
	// Reissued is the number of events that a resync copied with a new ID.
	Reissued int64 `json:"-"`
	// Granted reports that the only change was a privilege for the table's new owner.
	Granted bool `json:"granted,omitempty"`
}

func (a Admin) warn(text string) {
	if a.Warn != nil && text != "" {
		a.Warn(text)
	}
}

func (a Admin) mechanism(mode Mode) Mechanism {
	switch {
	case mode == Log:
		return a.Log
	case a.DB.Dialect == outrider.MySQL:
		return mysqlTrigger{}
	}
	return postgresTrigger{}
}

// Install starts capture, or updates the mapping in its trigger. It returns ErrLost
// rather than replace a lost slot or trigger, which would hide a gap.
func (a Admin) Install(ctx context.Context, spec Spec) (r Result, err error) {
	err = a.locked(ctx, &spec.Mapping, func(status *Status) error {
		p, err := a.DB.PlanFor(ctx, spec, status)
		if err != nil {
			return err
		}
		a.warn(p.triggerWarning(ctx, status, a.CreateOnly))
		if status != nil && !status.incomplete() {
			r, err = a.update(ctx, p, status)
			return err
		}
		if err := p.recordStart(ctx); err != nil {
			return err
		}
		rows := Backfill{Skip: spec.Start == FromNow || spec.Start == FromSlot}
		if p.Rows != nil {
			r, err = a.installCopies(ctx, p, rows)
			return err
		}
		warning, err := p.checkID(ctx, rows)
		if err != nil {
			return err
		}
		a.warn(warning)
		a.warn(p.adoptionWarning(ctx, rows))
		if err := p.checkPartitions(ctx); err != nil {
			return err
		}
		if err := p.ensureNamespace(ctx); err != nil {
			return err
		}
		if a.Unattended && p.Mode == Trigger {
			if err := refuseLargeCopy(ctx, p, rows); err != nil {
				return err
			}
		}
		if err := a.prepareCopy(ctx, p, rows); err != nil {
			return err
		}
		r.Copied, err = a.mechanism(p.Mode).Attach(ctx, p, status.Stored(), rows)
		r.Changed = err == nil
		return err
	})
	return r, err
}

// update brings an installed capture up to date.
func (a Admin) update(ctx context.Context, p *Plan, status *Status) (r Result, err error) {
	if err := status.Err(); errors.Is(err, ErrUnknown) || status.reused {
		a.warn(err.Error() + "; " + outrider.Hint(err))
	} else if err != nil {
		return r, err
	}
	switch {
	case a.CreateOnly:
		return r, status.CheckSpec(p.Spec)
	case p.Mode == Log && parseOrigin(status.mapping).Columns == nil:
		return r, a.DB.SaveOrigin(ctx, status)
	case p.Rows != nil && status.mapping != p.fingerprint():
		// Another mapping of an adopted table can select rows that the previous one did not.
		r.Copied, err = a.attachCopies(ctx, p, status.Stored(), Backfill{Skip: !status.outdated(p.Spec), Undelivered: true})
		r.Changed = err == nil
	case p.Mode == Trigger && status.mapping != p.fingerprint():
		r.Copied, err = a.mechanism(p.Mode).Attach(ctx, p, status.Stored(), Backfill{Skip: true})
		r.Changed = err == nil
	case status.deniedOwner != "":
		err = p.grantToOwner(ctx, status.deniedOwner)
		r.Changed, r.Granted = err == nil, err == nil
	}
	return r, err
}

// prepareCopy checks the order and the IDs of the rows to copy. If they reuse IDs, it switches to content IDs.
func (a Admin) prepareCopy(ctx context.Context, p *Plan, rows Backfill) error {
	if rows.Skip || p.Rows != nil {
		return nil
	}
	several, conflicts, err := p.surveyRows(ctx, rows)
	if err != nil {
		return err
	}
	if err := p.CheckOrder(); err != nil && several {
		return err
	}
	const differ = "rows that differ from the event with their ID, because they were updated or the ID was reused: %d; "
	switch {
	case conflicts == 0:
		return nil
	case !p.comparesContent():
		a.warn(fmt.Sprintf(differ+"they are omitted; to copy them with new IDs, run: outrider capture resync", conflicts))
		return nil
	}
	a.warn(fmt.Sprintf(differ+"they are copied with new IDs", conflicts))
	return p.useContentIDs(ctx)
}

// Remove drops the slot or trigger, if there is one. Captured events stay in the outbox.
func (a Admin) Remove(ctx context.Context) error {
	return a.locked(ctx, nil, func(status *Status) error {
		if status == nil {
			return nil
		}
		if err := a.mechanism(status.Mode).Detach(ctx, a.DB, status.Stored()); err != nil {
			return err
		}
		return execAll(ctx, a.DB, `delete from outbox_capture`)
	})
}

func (a Admin) locked(ctx context.Context, mapping *Mapping, change func(*Status) error) error {
	return a.DB.unlimited(ctx, func(tx *sql.Tx) error {
		var locked bool
		err := tx.QueryRowContext(ctx, a.DB.choose(
			`select true from pg_catalog.pg_advisory_xact_lock(pg_catalog.hashtextextended('outrider capture', 0))`,
			`select get_lock(sha2(concat('outrider capture ', database()), 224), 86400)`)).Scan(&locked)
		if err != nil {
			return fmt.Errorf("wait for other capture commands: %w", err)
		}
		if !locked {
			return errors.New("another capture command is still running")
		}
		// A removal needs no search for reused IDs.
		status, err := a.DB.Verify(ctx, Scope{Mapping: mapping, SkipEvents: mapping == nil})
		if err != nil {
			return err
		}
		return change(status)
	})
}

// SuggestGrants adds GRANT statements to an error about privileges, and returns other errors unchanged.
func (db DB) SuggestGrants(ctx context.Context, err error, privileges ...string) error {
	if err == nil || outrider.Hint(err) != "" || !sqldb.IsDenied(err) {
		return err
	}
	var role string
	if db.QueryRowContext(ctx, db.choose(`select pg_catalog.quote_ident(current_user)`,
		`select concat(quote(substring_index(current_user(), '@', 1)), '@', quote(substring_index(current_user(), '@', -1)))`)).Scan(&role) != nil {
		return err
	}
	return outrider.WithHint(err, "as an administrator, run: GRANT "+strings.Join(privileges, " TO "+role+"; GRANT ")+" TO "+role+";")
}
