package capture

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/dbcheck"
)

// Errors of Admin and Status.Err, for errors.Is.
var (
	ErrNotInstalled = errors.New("capture is not installed")
	ErrLost         = errors.New("capture has stopped")
	ErrIntact       = errors.New("capture is intact, so there is nothing to resync")
)

// Admin installs, repairs and removes capture. Calls on one database run one at a time,
// and an interrupted call can be repeated.
type Admin struct {
	DB DB
	// Log is the Mechanism of that mode.
	Log Mechanism
}

// Result describes an installation or a resync.
type Result struct {
	Changed bool  `json:"changed"`
	Copied  int64 `json:"copied"`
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
	err = a.locked(ctx, func(status *Status) error {
		p, err := a.DB.PlanFor(ctx, spec, status)
		if err != nil {
			return err
		}
		previous, rows := status.Stored(), Backfill{Skip: spec.Start == FromNow}
		if previous != nil && !previous.incomplete() {
			if err := status.Err(); err != nil || p.Mode == Log || previous.mapping == p.fingerprint() {
				return err
			}
			rows.Skip = true
		}
		if err := p.ensureNamespace(ctx); err != nil {
			return err
		}
		r.Copied, err = a.mechanism(p.Mode).Attach(ctx, p, previous, rows)
		r.Changed = err == nil
		return err
	})
	return r, err
}

// Resync replaces a lost slot or trigger, and copies the rows that have no event in the outbox.
func (a Admin) Resync(ctx context.Context, spec Spec, rows Backfill) (r Result, err error) {
	err = a.locked(ctx, func(status *Status) error {
		p, err := a.DB.PlanResync(ctx, spec, status, rows)
		if err != nil {
			return err
		}
		if p.Mode == Log { // relays must not use the new slot before the rows are copied
			if err := a.DB.MarkLost(ctx, status.Stored(), status.Problem); err != nil {
				return err
			}
		}
		r.Copied, err = a.mechanism(p.Mode).Attach(ctx, p, status.Stored(), rows)
		r.Changed = err == nil
		return err
	})
	return r, err
}

// Remove drops the slot or trigger, if there is one. Captured events stay in the outbox.
func (a Admin) Remove(ctx context.Context) error {
	return a.locked(ctx, func(status *Status) error {
		if status == nil {
			return nil
		}
		if err := a.mechanism(status.Mode).Detach(ctx, a.DB, status.Stored()); err != nil {
			return err
		}
		return execAll(ctx, a.DB, `delete from outbox_capture`)
	})
}

// PlanResync is PlanFor, but fails unless capture is lost.
func (db DB) PlanResync(ctx context.Context, spec Spec, status *Status, rows Backfill) (*Plan, error) {
	if err := status.Err(); err == nil {
		return nil, outrider.WithHint(ErrIntact, "if events are late, run: outrider status")
	} else if !errors.Is(err, ErrLost) {
		return nil, err
	}
	p, err := db.PlanFor(ctx, spec, status)
	if err != nil {
		return nil, err
	}
	p.resync = true
	return p, p.checkBackfill(rows)
}

func (a Admin) locked(ctx context.Context, change func(*Status) error) error {
	conn, err := a.DB.Conn(ctx)
	if err != nil {
		return err
	}
	defer discard(conn)
	var locked bool
	err = conn.QueryRowContext(ctx, a.DB.choose(
		`select true from pg_advisory_lock(hashtextextended('outrider capture', 0))`,
		`select get_lock(sha2(concat('outrider capture ', database()), 224), 86400)`)).Scan(&locked)
	if err != nil {
		return fmt.Errorf("wait for other capture commands: %w", err)
	}
	if !locked {
		return errors.New("another capture command is still running")
	}
	status, err := a.DB.Status(ctx)
	if err != nil {
		return err
	}
	return change(status)
}

// discard ends a session, and with it its locks and settings.
func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // returns that error
}

// SuggestGrants adds GRANT statements to an error about privileges, and returns other errors unchanged.
func (db DB) SuggestGrants(ctx context.Context, err error, privileges ...string) error {
	if err == nil || outrider.Hint(err) != "" || !dbcheck.IsDenied(err) {
		return err
	}
	var role string
	if db.QueryRowContext(ctx, db.choose(`select quote_ident(current_user)`,
		`select concat(quote(substring_index(current_user(), '@', 1)), '@', quote(substring_index(current_user(), '@', -1)))`)).Scan(&role) != nil {
		return err
	}
	return outrider.WithHint(err, "as an administrator, run: GRANT "+strings.Join(privileges, " TO "+role+"; GRANT ")+" TO "+role+";")
}
