package migrate

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
)

// startupLockAttempts limits how long a busy table delays a start, and how often its writers wait for a lock request.
const startupLockAttempts = 10

// UpAtStartup is Up for a program that migrates whenever it starts. It ignores Options.To.
//
// It creates a missing set at the newest version. It takes an existing set only to the newest
// version of RequiredRelease, so that the program can be rolled back. A set that has reached
// that version is only read, which needs no privileges of an owner.
//
// It never blocks inserts into a large table. If a required migration could hold up the application or
// a replica, or if it fails, the error wraps ErrOlder, and its hint is the command for an operator.
func UpAtStartup(ctx context.Context, db *sql.DB, o Options) ([]Step, error) {
	m, err := newMigrator(o)
	if err != nil {
		return nil, err
	}
	state, err := Versions(ctx, db, o)
	if err != nil {
		return nil, err
	}
	if state.Version == 0 {
		o.To = state.Newest
		return Up(ctx, db, o)
	}
	if state.TooOld == nil {
		return nil, nil
	}
	m.lockAttempts = startupLockAttempts
	steps, err := m.upUnattended(ctx, db)
	if err != nil {
		return steps, outrider.WithHint(fmt.Errorf("%w: %w", state.TooOld, err), "as the owner of the tables, "+outrider.Hint(state.TooOld))
	}
	return steps, nil
}

// upUnattended applies the required migrations, or none if one of them needs an operator. The checks take
// no migration lock, so a start does not wait for an operator who is migrating a large table.
func (m *migrator) upUnattended(ctx context.Context, db *sql.DB) ([]Step, error) {
	_, err := m.schema().read(ctx, db, func(ctx context.Context, q querier) (*state, error) {
		s, err := m.history(ctx, q)
		if err != nil {
			return nil, err
		}
		return s, m.checkUnattended(ctx, q, m.files[min(s.version(), m.required()):m.required()])
	})
	if err != nil {
		return nil, err
	}
	return m.upTo(ctx, db, m.required())
}

func (m *migrator) checkUnattended(ctx context.Context, q querier, pending []file) error {
	if m.Dialect == outrider.MySQL {
		// MySQL cannot roll back an ALTER, and a change that is not recorded would be drift.
		if _, err := q.ExecContext(ctx, "insert into outbox_migrations select * from outbox_migrations where false"); err != nil {
			return err
		}
	}
	for _, f := range pending {
		if blocksInserts[m.Set][f.name] {
			return m.refuseLargeTable(ctx, q, f)
		}
	}
	return nil
}
