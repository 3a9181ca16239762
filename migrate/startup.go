package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
)

// Startup is the result of UpAtStartup.
type Startup struct {
	// Steps are the migrations that were applied.
	Steps []Step
	// Postponed says why a migration was left to the operator, or is nil. The program runs without
	// that migration. The error's hint is the command that applies it.
	Postponed error
}

// startupLockAttempts limits how long a busy table delays a start that can do without the migration.
const startupLockAttempts = 3

// UpAtStartup is Up for a program that migrates whenever it starts. It ignores Options.To.
//
// It creates a missing set at the newest version. It takes an existing set only to the newest
// version of the previous release, so that the program can be rolled back. A set that has reached
// that version is only read, which needs no privileges of an owner.
//
// A migration that this program can run without never stops the start. It is postponed if it fails,
// as for lack of privileges, and is not attempted if it could hold up the application's inserts or
// a replica. For example, a large outbox_tasks stays at version 1 until an operator migrates it.
func UpAtStartup(ctx context.Context, db *sql.DB, o Options) (result Startup, err error) {
	m, err := newMigrator(o)
	if err != nil {
		return result, err
	}
	state, err := Versions(ctx, db, o)
	if err != nil {
		return result, err
	}
	if state.Version == 0 {
		o.To = state.Newest
		result.Steps, err = Up(ctx, db, o)
		return result, err
	}
	versions := m.supported()
	if state.TooOld != nil {
		o.To = versions.oldest
		if result.Steps, err = Up(ctx, db, o); err != nil {
			return result, outrider.WithHint(fmt.Errorf("%w: %w", state.TooOld, err), "as the owner of the tables, "+outrider.Hint(state.TooOld))
		}
	}
	m.lockAttempts = startupLockAttempts
	for _, f := range m.files[min(max(state.Version, versions.oldest), versions.previous):versions.previous] {
		steps, err := m.upUnattended(ctx, db, f)
		result.Steps = append(result.Steps, steps...)
		if err != nil {
			result.Postponed = outrider.WithHint(fmt.Errorf("version %d (%s) of the set %s was not applied: %w", f.version, f.name, m.Set, err),
				"as the owner of the tables, run: "+m.commandUpTo(versions.previous))
			return result, ctx.Err()
		}
	}
	return result, nil
}

// upUnattended applies one migration, unless it needs an operator. The checks take no migration
// lock, so a start does not wait for an operator who is migrating a large table.
func (m *migrator) upUnattended(ctx context.Context, db *sql.DB, f file) ([]Step, error) {
	_, err := m.schema().read(ctx, db, func(ctx context.Context, q querier) (*state, error) {
		if err := m.checkUnattended(ctx, q, f); err != nil {
			return nil, err
		}
		return m.history(ctx, q)
	})
	if err != nil {
		return nil, err
	}
	return m.upTo(ctx, db, f.version)
}

func (m *migrator) checkUnattended(ctx context.Context, q querier, f file) error {
	if m.Dialect == outrider.MySQL {
		// MySQL cannot roll back an ALTER, and a change that is not recorded would be drift.
		if _, err := q.ExecContext(ctx, "insert into outbox_migrations select * from outbox_migrations where false"); err != nil {
			return err
		}
	}
	if f.name != "steering" { // the other migrations of the previous release take a constant time
		return nil
	}
	var large, published bool
	switch err := q.QueryRowContext(ctx, taskTableSQL[m.Dialect]).Scan(&large, &published); {
	case err != nil:
		return err
	case large:
		return errors.New("outbox_tasks is large, and the migration can block inserts while it reads the whole table")
	case published:
		return errors.New("a publication includes outbox_tasks, so its subscribers must be migrated first")
	}
	return nil
}

// taskTableSQL selects whether outbox_tasks is large, and whether it is replicated logically.
// A table is large if it has more than 50,000 rows or 64 MiB. Spring's Migrator has the same limits.
var taskTableSQL = map[outrider.Dialect]string{
	outrider.Postgres: `select pg_relation_size('outbox_tasks') > ` + largeBytes + ` or ` + hasManyTasks + `,
		exists (select from pg_publication_tables where schemaname = current_schema() and tablename = 'outbox_tasks')`,
	outrider.MySQL: `select data_length > ` + largeBytes + ` or ` + hasManyTasks + `, false
		from information_schema.tables where table_schema = database() and table_name = 'outbox_tasks'`,
	outrider.SQLite: `select ` + hasManyTasks + ` or (select total(length(payload)) from outbox_tasks) > ` + largeBytes + `, false`,
}

const (
	largeBytes   = "67108864"
	hasManyTasks = "(select count(*) from (select 1 from outbox_tasks limit 50001) t) > 50000"
)
