package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
)

// CheckDown returns the error with which Down would refuse now. It takes no lock and changes
// nothing, so a program can check several sets before it reverts any.
func CheckDown(ctx context.Context, db *sql.DB, o Options) error {
	m, err := newMigrator(o)
	if err != nil {
		return err
	}
	if err := m.known(o.To); err != nil {
		return fmt.Errorf("migrate down: %w", err)
	}
	_, err = m.schema().read(ctx, db, func(ctx context.Context, q querier) (*state, error) {
		s, err := m.history(ctx, q)
		if err != nil {
			return nil, err
		}
		return s, m.checkDown(ctx, q, s, false)
	})
	if err != nil {
		return m.explain(fmt.Errorf("migrate down: %w", err))
	}
	return nil
}

// down takes back the newest migration above Options.To; nil: there is none.
func (m *migrator) down(ctx context.Context, db *sql.DB) (*Step, error) {
	var step *Step
	err := m.transactWithRetry(ctx, db, func(c *sql.Conn) error {
		s, err := m.history(ctx, c)
		if err != nil {
			return err
		}
		if err := m.checkDown(ctx, c, s, true); err != nil || s.version() <= m.To {
			return err
		}
		f := m.files[s.version()-1]
		if step, err = m.stepOf(ctx, c, f.version); err != nil {
			return err
		}
		if err := m.exec(ctx, c, m.render(f.down)); err != nil {
			return fmt.Errorf("version %d (%s): %w", f.version, f.name, err)
		}
		if m.Set == Positions && f.version == 1 {
			if err := restoreRowLayout(ctx, c); err != nil {
				return err
			}
		}
		return m.unrecord(ctx, c, f.version)
	})
	if err != nil {
		return nil, err
	}
	return step, nil
}

// unrecord removes a migration's row, and the table of them with the last one.
func (m *migrator) unrecord(ctx context.Context, c *sql.Conn, version int) error {
	if _, err := c.ExecContext(ctx, fmt.Sprintf("delete from outbox_migrations where set_name = '%s' and version = %d", m.Set, version)); err != nil {
		return err
	}
	var left int
	if err := c.QueryRowContext(ctx, "select count(*) from outbox_migrations").Scan(&left); err != nil || left > 0 {
		return err
	}
	_, err := c.ExecContext(ctx, "drop table outbox_migrations")
	return err
}

// checkDown checks all steps that remain. With lock, the tables that it has read cannot change until
// the end of the transaction, as far as the dialect allows.
func (m *migrator) checkDown(ctx context.Context, q querier, s *state, lock bool) error {
	if err := m.compare(s); err != nil || s.version() <= m.To {
		return err
	}
	if err := refuseBelowPositions(ctx, q, m); err != nil || m.Force {
		return err
	}
	if m.Set == Positions { // its tables hold no state before the conversion, and optional ones never do
		if layout, err := readLayout(ctx, q); err != nil || layout != StreamLayout || m.To >= m.essential() {
			return err
		}
	}
	if m.reverts(s, "batches") {
		if err := m.readLocked(ctx, q, "outbox_tasks", lock, m.refuseOpenBatches); err != nil {
			return err
		}
	}
	for _, table := range m.set.kept {
		if m.To >= m.essential() && slices.Contains(m.files[m.To-1].tables, table) {
			continue
		}
		refuse := func(ctx context.Context, q querier) error { return m.refuseRows(ctx, q, table) }
		if err := m.readLocked(ctx, q, table, lock, refuse); err != nil {
			return err
		}
	}
	if m.reverts(s, "outcomes") {
		return m.readLocked(ctx, q, "outbox_tasks", lock, refuseSupersededTasks)
	}
	return nil
}

// readLocked calls check, unless an interrupted Down on MySQL has already removed the table.
func (m *migrator) readLocked(ctx context.Context, q querier, table string, lock bool, check func(context.Context, querier) error) error {
	var exists int
	if err := q.QueryRowContext(ctx, m.exists(table)).Scan(&exists); err != nil || exists == 0 {
		return err
	}
	if statement := m.lockTable(table); lock && statement != "" {
		if _, err := q.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return check(ctx, q)
}

func (m *migrator) refuseRows(ctx context.Context, q querier, table string) error {
	var some int
	err := q.QueryRowContext(ctx, "select 1 from "+table+" limit 1").Scan(&some)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%w: table %s %s", ErrPending, table, m.set.lost), m.set.advice)
}
