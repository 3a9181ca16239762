package drivers

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

// Rollout decides whether the migrations after migrate.RequiredRelease must wait. A process cannot start on
// tables that are newer than itself, so applying one too early would stop that process at its next restart.
type Rollout struct {
	// Origin is the source whose processes count, together with those of its copies.
	Origin config.Source
	// OnlyRelaysAdopt reports that the adopted tables are known to hold events, so that the set rows has no workers.
	OnlyRelaysAdopt bool
	// Waiting is passed to FindRunning.
	Waiting func([]Process)

	searched bool
	older    *Process
}

// obstacle returns why a set must stay at migrate.RequiredRelease, or "". It searches for processes only once.
func (r *Rollout) obstacle(ctx context.Context, db *sql.DB, o migrate.Options, state migrate.State) (string, error) {
	if !r.searched {
		sources, err := WithExistingCopies(ctx, r.Origin)
		if err != nil {
			return "", err
		}
		if r.older, err = FindRunning(ctx, sources, Process.IsOlder, r.Waiting); err != nil {
			return "", err
		}
		r.searched = true
	}
	if r.older != nil {
		return r.older.String() + " is of an earlier release", nil
	}
	hasWorkers := o.Set == migrate.Tasks || o.Set == migrate.Rows && !r.OnlyRelaysAdopt
	if state.Version == 0 || !hasWorkers {
		return "", nil
	}
	ops, err := migrate.Versions(ctx, db, SetOptions(r.Origin, migrate.Ops))
	if err == nil && ops.Version == 0 {
		return "workers cannot report their releases without the set ops", nil
	}
	return "", err
}
