package migrate

import (
	"context"
	"database/sql"
	"fmt"
)

// Versions is Status without State.Drift. It does not inspect the tables, so it is
// cheap enough to poll.
func Versions(ctx context.Context, db *sql.DB, o Options) (State, error) {
	m, err := newMigrator(o)
	if err != nil {
		return State{}, err
	}
	s, err := m.schema().read(ctx, db, m.history)
	if err != nil {
		return State{}, m.explain(fmt.Errorf("read the applied migrations: %w", err))
	}
	return State{Version: s.version(), Newest: len(m.files), TooOld: m.tooOld(s), Steps: m.steps(s)}, nil
}
