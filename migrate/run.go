package migrate

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
)

// dialect is what databases differ in.
type dialect interface {
	// lock begins what no two runners are in at once: a transaction, if there
	// can be one.
	lock(ctx context.Context, c *sql.Conn) (unlock func(), err error)
	// exists is a query for how many of these tables there are.
	exists(tables ...string) string
	// createMigrations is the DDL of outbox_migrations.
	createMigrations() string
	// appliedMicros is an expression: applied_at in microseconds since 1970.
	appliedMicros() string
	// fingerprintSQL is a scalar subquery that describes these tables.
	fingerprintSQL(tables []string) string
	// lockTable keeps others from inserting into a table, until the end of the
	// transaction; "" where they can't anyway, or nothing can.
	lockTable(table string) string
	placeholders() string
}

// querier is what *sql.DB and *sql.Conn have in common.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// applied is a row of outbox_migrations.
type applied struct {
	version     int
	name        string
	checksum    string
	fingerprint string
	at          time.Time
}

// state is what is known of a database.
type state struct {
	recorded bool // outbox_migrations exists
	foreign  bool // see hasForeignEvents
	tables   int  // how many tables of the newest version exist
	applied  []applied
	layout   Layout       // of the set Stream on MySQL; empty for the row layout
	drift    []difference // from the newest applied version's tables
}

func (s *state) version() int {
	if len(s.applied) == 0 {
		return 0
	}
	return s.applied[len(s.applied)-1].version
}

// read gathers the state with plain reads.
func (m *migrator) read(ctx context.Context, q querier) (*state, error) {
	s, err := m.history(ctx, q)
	if err != nil {
		return nil, err
	}
	newest := m.files[len(m.files)-1]
	if err := q.QueryRowContext(ctx, m.exists(newest.tables...)).Scan(&s.tables); err != nil {
		return nil, err
	}
	if v := s.version(); v == 0 || v > len(m.files) {
		return s, nil
	}
	var now string
	tables := m.files[s.version()-1].tables
	if err := q.QueryRowContext(ctx, m.fingerprintPrefix()+"select "+m.fingerprintSQL(tables)).Scan(&now); err != nil {
		return nil, err
	}
	if err := checkFingerprints(s.applied, now); err != nil {
		return nil, err
	}
	if s.drift = m.drift(s.applied, now); s.layout != "" {
		s.drift = withoutKeyIndex(withoutFence(s.drift))
	}
	if len(s.drift) == 0 {
		return s, nil
	}
	// A migration that committed between the queries above is not drift.
	after, err := m.history(ctx, q)
	if err != nil {
		return nil, err
	}
	if after.version() != s.version() || after.layout != s.layout {
		return m.read(ctx, q)
	}
	return s, nil
}

// history reads outbox_migrations alone.
func (m *migrator) history(ctx context.Context, q querier) (*state, error) {
	s := &state{}
	var n int
	if err := q.QueryRowContext(ctx, m.exists("outbox_migrations")).Scan(&n); err != nil {
		return nil, err
	}
	if s.recorded = n > 0; !s.recorded {
		return s, nil
	}
	rows, err := q.QueryContext(ctx, fmt.Sprintf(
		"select version, name, checksum, fingerprint, %s from outbox_migrations where set_name = '%s' order by version", m.appliedMicros(), m.Set))
	if err != nil {
		return nil, err
	}
	defer rows.Close() // Err below tells
	for rows.Next() {
		var a applied
		var micros int64
		if err := rows.Scan(&a.version, &a.name, &a.checksum, &a.fingerprint, &micros); err != nil {
			return nil, err
		}
		if m.Dialect == outrider.MySQL && m.Set == Stream && a.version == layoutVersion {
			s.layout = Layout(a.name)
			continue
		}
		a.at = time.UnixMicro(micros).UTC()
		s.applied = append(s.applied, a)
	}
	if err := rows.Err(); err != nil || s.version() > 0 {
		return s, err
	}
	s.foreign, err = m.hasForeignEvents(ctx, q)
	return s, err
}

// up applies the next migration up to last; nil: there is none.
func (m *migrator) up(ctx context.Context, db *sql.DB, last int) (*Step, error) {
	var step *Step
	err := m.transactWithRetry(ctx, db, func(c *sql.Conn) error {
		s, err := m.history(ctx, c)
		if err != nil {
			return err
		}
		if err := m.compare(s); err != nil {
			return err
		}
		if s.version() >= last {
			return nil
		}
		if err := m.refuseUnknown(ctx, c, s); err != nil {
			return err
		}
		if !s.recorded {
			if err := m.schema().create(ctx, c); err != nil {
				return err
			}
			if _, err := c.ExecContext(ctx, m.createMigrations()); err != nil {
				return fmt.Errorf("create table outbox_migrations: %w", err)
			}
		}
		f := m.files[s.version()]
		if err := m.exec(ctx, c, m.upSQL(f)); err != nil {
			return fmt.Errorf("version %d (%s): %w", f.version, f.name, err)
		}
		step, err = m.stepOf(ctx, c, f.version)
		return err
	})
	return step, err
}

// exec sends the statements of a migration. Drivers of MySQL take one at a time.
func (m *migrator) exec(ctx context.Context, c *sql.Conn, text string) error {
	parts := []string{text}
	if m.Dialect == outrider.MySQL {
		parts = strings.SplitAfter(strings.TrimSpace(text), ";\n")
	}
	if m.Dialect == outrider.MySQL {
		// Other sessions queue behind an ALTER or a DROP that waits for an open transaction.
		if _, err := c.ExecContext(ctx, "set session lock_wait_timeout = 1"); err != nil {
			return err
		}
		defer conclude(ctx, c, "set session lock_wait_timeout = default")
	}
	for _, part := range parts {
		if _, err := c.ExecContext(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// interrupted reports whether tables were left by a migration that did not come
// to its end. On MySQL its statements stay, so each of them has to bear being run
// again; what tells that they are ours is the table that Up makes first.
func (m *migrator) interrupted(s *state) bool {
	return m.Dialect == outrider.MySQL && s.recorded && s.version() == 0 && !s.foreign
}

// refuseUnknown: tables that something else made are not built upon.
func (m *migrator) refuseUnknown(ctx context.Context, c *sql.Conn, s *state) error {
	if s.version() > 0 || m.interrupted(s) {
		return nil
	}
	if err := c.QueryRowContext(ctx, m.exists(m.set.first)).Scan(&s.tables); err != nil || s.tables == 0 {
		return err
	}
	return m.check(s)
}

func (m *migrator) stepOf(ctx context.Context, q querier, version int) (*Step, error) {
	s, err := m.history(ctx, q)
	if err != nil {
		return nil, err
	}
	for _, a := range s.applied {
		if a.version == version {
			return &Step{Version: a.version, Name: a.name, AppliedAt: a.at}, nil
		}
	}
	return nil, errors.New("outbox_migrations has no row for version " + strconv.Itoa(version))
}

// transact runs fn in a transaction of which there is one at a time.
func (m *migrator) transact(ctx context.Context, db *sql.DB, fn func(*sql.Conn) error) (err error) {
	c, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // the commit has told
	unlock, err := m.lock(ctx, c)
	if err != nil {
		conclude(ctx, c, "rollback")
		return fmt.Errorf("acquire the migration lock: %w", err)
	}
	defer unlock()
	done := false
	defer func() {
		if !done {
			conclude(ctx, c, "rollback")
		}
	}()
	if err := m.schema().enter(ctx, c); err != nil {
		return err
	}
	if err := fn(c); err != nil {
		return err
	}
	if _, err := c.ExecContext(ctx, "commit"); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	done = true
	return nil
}

// conclude ends what a session would keep, a transaction or a lock, also after ctx
// has ended. A connection on which that fails is closed instead of going back to
// the pool with it.
func conclude(ctx context.Context, c *sql.Conn, statement string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if _, err := c.ExecContext(ctx, statement); err != nil {
		_ = c.Raw(func(any) error { return driver.ErrBadConn })
	}
}
