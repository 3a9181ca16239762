package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A migration that follows the first describes itself in comment lines:
//
//	-- optional      reverting it loses no events or tasks, and a role needs no privileges on its tables
//	-- changes: WHAT it creates, alters or drops this object of the fingerprint; a table
//	                 includes its columns, indexes and constraints
var (
	optionalLine = regexp.MustCompile(`(?m)^-- optional$`)
	changesLine  = regexp.MustCompile(`(?m)^-- changes: (\S+ \S+)`)
)

// essential is the last version that is not optional.
func (m *migrator) essential() int {
	if m.Set == Ops {
		return 1 // each later version adds the tables of a feature that not every role uses
	}
	v := len(m.files)
	for v > 1 && m.files[v-1].optional {
		v--
	}
	return v
}

// hiddenByPrivileges reports a difference in an optional table on MySQL, whose
// catalog omits the tables on which the user has no privilege.
func (m *migrator) hiddenByPrivileges(s *state, d difference) bool {
	if m.Dialect != outrider.MySQL || m.Set != Ops && d.now != "" {
		return false
	}
	_, objects := parseFingerprint(s.applied[min(m.essential(), len(s.applied))-1].fingerprint)
	_, required := objects[d.what]
	return !required
}

// changes reports whether the migration defines an object. One that lists no
// objects defines all of them.
func (f file) changes(what string) bool {
	return f.listed == nil || slices.ContainsFunc(f.listed, func(match []string) bool {
		table, isTable := strings.CutPrefix(match[1], "table ")
		return match[1] == what || isTable && strings.Contains(what, table)
	})
}

// drift compares each object with the fingerprint of the last migration that
// defined it. Later fingerprints include what users had changed by then: they
// would accept a dropped index, and require one that a user had added.
func (m *migrator) drift(history []applied, now string) []difference {
	var out []difference
	for _, a := range history {
		if a.version < 1 {
			continue // compare reports it
		}
		f := m.files[a.version-1]
		out = slices.DeleteFunc(out, func(d difference) bool { return f.changes(d.what) })
		for _, d := range differences(a.fingerprint, now) {
			unrecorded := isView(d.what) && f.appliedWithCRLF(a)
			if f.changes(d.what) && !unrecorded {
				out = append(out, d)
			}
		}
	}
	slices.SortFunc(out, func(a, b difference) int { return strings.Compare(a.what, b.what) })
	return out
}

const (
	lockAttempts = 40
	lockPause    = time.Second
)

// transactWithRetry repeats a migration that could not lock its tables. Each attempt has a short lock
// timeout, because other sessions queue behind a lock request that waits. On MySQL, exec sets it.
func (m *migrator) transactWithRetry(ctx context.Context, db *sql.DB, fn func(*sql.Conn) error) error {
	for attempt := 1; ; attempt++ {
		err := m.transact(ctx, db, func(c *sql.Conn) error {
			if m.Dialect == outrider.Postgres {
				if _, err := c.ExecContext(ctx, "set local lock_timeout = '200ms'"); err != nil {
					return err
				}
			}
			return fn(c)
		})
		if !isLockFailure(err) {
			return err
		}
		if attempt == m.lockAttempts {
			return outrider.WithHint(err, "a long operation, such as a backup, a batch job or a vacuum, is using the tables; run the command again when it has ended")
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-time.After(lockPause):
		}
	}
}

func isLockFailure(err error) bool {
	return sqldb.IsLockTimeout(err) || sqldb.IsDeadlock(err)
}

// UpgradeSQL returns what Up would run on a database that is at version from,
// for use with another migration tool. With from 0 it is the same as SQL.
func UpgradeSQL(o Options, from int) (string, error) {
	if from == 0 {
		return SQL(o)
	}
	if o.Schema != "" {
		return sqlInSchema(o, from)
	}
	m, err := newMigrator(o)
	if err != nil {
		return "", err
	}
	if from < 0 {
		return "", fmt.Errorf("%w: %d", ErrNoVersion, from)
	}
	if err := m.known(max(from, o.To)); err != nil {
		return "", err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "-- Upgrades the outbox's tables (%s, %s) from version %d. Run it in one transaction.\n", m.Dialect, m.Set, from)
	for _, f := range m.files[from:] {
		if o.To == 0 || f.version <= o.To {
			fmt.Fprintf(&b, "\n-- Version %d: %s\n%s", f.version, f.name, m.upSQL(f))
		}
	}
	return b.String(), nil
}
