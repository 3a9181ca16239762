package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// ErrRunning reports that Truncate found a running relay.
var ErrRunning = errors.New("a relay is running")

// Truncation is the result of Truncate.
type Truncation struct {
	// Tables were emptied.
	Tables []string
	// Repaired are the sets whose rows in outbox_migrations were missing and have been restored.
	Repaired []Set
}

// Truncate deletes all events, tasks, inbox entries, delivery state, operations, audit entries and
// events archived to a table, in one transaction, and leaves a working outbox. It is meant for tests.
// It covers every set in the database; of o it uses Dialect and Schema.
//
// It does not change adopted or captured tables, and keeps capture installed. Row IDs continue to
// ascend. It returns ErrRunning while a relay runs, and ErrMissing if there are no tables. Task
// workers can keep running, because their claims are in the tasks' rows.
//
// If outbox_migrations has been emptied, Truncate records the migrations of the existing tables
// again. Their current definitions then become the reference for drift detection.
func Truncate(ctx context.Context, db *sql.DB, o Options) (Truncation, error) {
	m, err := newMigrator(Options{Dialect: o.Dialect, Schema: o.Schema})
	if err != nil {
		return Truncation{}, err
	}
	for attempt := truncateAttempt(1); ; attempt++ {
		var done Truncation
		err := m.transact(ctx, db, func(c *sql.Conn) (err error) {
			done, err = m.truncate(ctx, c, attempt)
			return err
		})
		if err == nil {
			return done, nil
		}
		if !attempt.retries(err) {
			return Truncation{}, m.explainTruncate(fmt.Errorf("migrate truncate: %w", err))
		}
	}
}

// referencedRow matches a foreign key violation on MySQL and SQLite.
var referencedRow = regexp.MustCompile(`(?i)\berror 1451\b|FOREIGN KEY constraint failed`)

func (m *migrator) explainTruncate(err error) error {
	const referenced = "a table of the application has a foreign key to one of Outrider's tables; "
	switch state := sqldb.SQLState(err); {
	case outrider.Hint(err) != "":
		return err
	case isLockFailure(err):
		return outrider.WithHint(err, "another transaction is using the tables; commit or roll it back first")
	case state == "42501" && !strings.Contains(err.Error(), "for database "):
		return outrider.WithHint(err, "connect as the role that owns Outrider's tables, or as a member of that role")
	case state == "0A000": // PostgreSQL refuses even if no row is referenced
		return outrider.WithHint(err, referenced+"drop that constraint")
	case referencedRow.MatchString(err.Error()):
		return outrider.WithHint(err, referenced+"empty that table first, or drop the constraint")
	}
	return m.explain(err)
}

// keptByTruncate are views, and tables that describe the installation instead of events.
var keptByTruncate = []string{"outbox_state", "outbox_source", "outbox_row_sources", "outbox_task_sources", "outbox_capture", "outbox_capture_namespaces"}

func (m *migrator) truncate(ctx context.Context, c *sql.Conn, attempt truncateAttempt) (done Truncation, err error) {
	setup := map[outrider.Dialect]string{outrider.Postgres: attempt.setLockTimeout(), outrider.MySQL: "start transaction"}[m.Dialect]
	if setup != "" {
		if _, err := c.ExecContext(ctx, setup); err != nil {
			return done, err
		}
	}
	if m.Schema != "" {
		if _, err := m.schema().exists(ctx, c); err != nil {
			return done, err
		}
	}
	for _, set := range setsInOrder() {
		if set == Capture && m.Dialect == outrider.SQLite || set == Positions && m.Dialect != outrider.MySQL {
			continue
		}
		member, err := newMigrator(Options{Dialect: m.Dialect, Schema: m.Schema, Set: set})
		if err != nil {
			return done, err
		}
		tables, repaired, err := member.ownTables(ctx, c)
		if err != nil {
			return done, err
		}
		if err := member.refuseRunning(ctx, c, tables); err != nil {
			return done, err
		}
		done.Tables = append(done.Tables, tables...)
		if repaired {
			done.Repaired = append(done.Repaired, set)
		}
	}
	done.Tables = slices.DeleteFunc(done.Tables, func(table string) bool { return slices.Contains(keptByTruncate, table) })
	if len(done.Tables) == 0 {
		return done, outrider.WithHint(fmt.Errorf("%w: there are no tables to empty", ErrMissing), "check "+m.whereabouts()+", or run: "+m.command("up --set all"))
	}
	return done, m.empty(ctx, c, done.Tables, attempt)
}

// empty relies on the order of creation: a trigger on SQLite keeps rows of outbox_journal while
// outbox_leases has any. MySQL's TRUNCATE would commit, and reset the row IDs.
func (m *migrator) empty(ctx context.Context, c *sql.Conn, tables []string, attempt truncateAttempt) error {
	if m.Dialect == outrider.Postgres {
		_, err := c.ExecContext(ctx, "truncate "+strings.Join(attempt.lockOrder(tables), ", "))
		return err
	}
	for _, table := range tables {
		if _, err := c.ExecContext(ctx, "delete from "+table); err != nil {
			return fmt.Errorf("empty %s: %w", table, err)
		}
	}
	return nil
}

// refuseRunning also keeps relays from starting until the transaction ends. A running relay
// would record the outcome of deleted events, and those records could block the keys of new ones.
func (m *migrator) refuseRunning(ctx context.Context, c *sql.Conn, tables []string) error {
	at := slices.IndexFunc(tables, func(table string) bool { return strings.HasSuffix(table, "_relays") })
	if at < 0 {
		return nil
	}
	table, name, lock := tables[at], "name", "relay"
	if m.Set == Stream && m.Dialect != outrider.MySQL {
		name, lock = "relay", "lock"
	}
	if m.Set == Positions {
		name, lock = "relay", "lock_id"
	}
	query, hint := "select "+name+" from "+table+" where ", "stop all relays first, including outrider dev"
	switch m.Dialect {
	case outrider.Postgres:
		if _, err := c.ExecContext(ctx, "lock table "+table+" in exclusive mode"); err != nil {
			return err
		}
		running := pgschema.RowRelayRunning
		if m.Set == Stream {
			running = pgschema.StreamRelayRunning
		}
		query += running + " limit 1"
		hint += "; one that was killed behind a pooler counts as running until its lease expires"
	case outrider.MySQL:
		query += "is_used_lock(concat('outrider.', " + lock + ")) is not null limit 1 for update"
	default:
		query += "expires_at > (julianday('now') - 2440587.5) * 86400000000 limit 1"
		hint += "; one that was killed counts as running until its lease expires"
	}
	var running string
	switch err := c.QueryRowContext(ctx, query).Scan(&running); {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err != nil:
		return err
	}
	return outrider.WithHint(fmt.Errorf("%w: %s", ErrRunning, running), hint)
}
