package drivers

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/migrate"
)

func (r *migrationRun) applySets(ctx context.Context) error {
	for _, o := range r.Sets {
		err := r.applySet(ctx, o)
		if err != nil && len(r.Sets) > 1 {
			return fmt.Errorf("set %s: %w", o.Set, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// applySet does nothing for a set that the run has already covered.
func (r *migrationRun) applySet(ctx context.Context, o migrate.Options) (err error) {
	set := MigratedSet{Set: o.Set, Copies: r.Source.Copies != nil, source: r.Source.Name}
	if slices.ContainsFunc(r.done.Sets, func(s MigratedSet) bool { return s.Set == set.Set && s.source == set.source }) {
		return nil
	}
	switch {
	case r.AtStartup:
		set.Steps, err = migrate.UpAtStartup(ctx, r.db, o)
	case o.To != 0 && !r.CreateOnly:
		set.Steps, err = migrate.Up(ctx, r.db, o)
	default:
		set.Steps, err = r.upAsFarAsAllowed(ctx, o)
	}
	r.done.Sets = append(r.done.Sets, set)
	return err
}

func (r *migrationRun) upAsFarAsAllowed(ctx context.Context, o migrate.Options) ([]migrate.Step, error) {
	state, err := migrate.Versions(ctx, r.db, o)
	switch {
	case err != nil:
		return nil, err
	case r.Source.Copies != nil && state.Version >= state.Newest:
		return nil, nil // current tables need no owner's privileges, and newer ones are normal during a rolling upgrade
	case r.CreateOnly && state.Version > 0:
		r.deferAfter(o.Set, state, state.Version, "")
		return nil, migrate.Check(ctx, r.db, o) // a failure stops a rollout whose relays could not start
	case o.To == 0:
		if o.To, err = r.target(ctx, o, state); err != nil {
			return nil, err
		}
	}
	return migrate.Up(ctx, r.db, o)
}

// target returns the newest version that Release and Rollout allow.
func (r *migrationRun) target(ctx context.Context, o migrate.Options, state migrate.State) (int, error) {
	required, err := migrate.ReleaseVersion(o, migrate.RequiredRelease)
	wanted := state.Newest
	if err == nil && r.Release != "" {
		wanted, err = migrate.ReleaseVersion(o, r.Release)
	}
	harmless := max(required, state.Version)
	if err != nil || r.Rollout == nil || wanted <= harmless {
		return wanted, err
	}
	obstacle, err := r.Rollout.obstacle(ctx, r.db, o, state)
	if err != nil || obstacle == "" {
		return wanted, err
	}
	r.deferAfter(o.Set, state, harmless, obstacle)
	return harmless, nil
}

func (r *migrationRun) deferAfter(set migrate.Set, state migrate.State, version int, reason string) {
	if version >= state.Newest {
		return
	}
	d := DeferredSet{Set: set, Copies: r.Source.Copies != nil, Version: version, Newest: state.Newest, Reason: reason}
	for _, step := range state.Steps[version:state.Newest] {
		d.Migrations = append(d.Migrations, step.Name)
	}
	r.done.Deferred = append(r.done.Deferred, d)
}

// on returns a run for the database of another source, which adds to the same result.
func (r *migrationRun) on(src config.Source, db *sql.DB) *migrationRun {
	return &migrationRun{Migration{MigrateOptions: r.MigrateOptions, Source: src}, db, r.done}
}

// upgradeExisting covers the sets that the configuration does not name. An application or another file can use them.
func (r *migrationRun) upgradeExisting(ctx context.Context) error {
	if !r.Existing || r.CreateOnly {
		return nil
	}
	sources, err := WithExistingCopies(ctx, r.Source)
	if err != nil {
		return err
	}
	for _, src := range sources {
		if err := r.upgradeSetsOf(ctx, src); err != nil {
			return err
		}
	}
	return nil
}

func (r *migrationRun) upgradeSetsOf(ctx context.Context, src config.Source) error {
	sets, err := ExistingSets(ctx, src)
	if err != nil {
		return err
	}
	db, _, err := OpenMigrationDB(src)
	if err != nil {
		return err
	}
	defer db.Close() // each migration has committed or failed
	for _, set := range sets {
		o := SetOptions(src, set)
		state, err := migrate.Versions(ctx, db, o)
		if err == nil && state.Version < state.Newest { // a current set needs no owner's privileges
			err = r.on(src, db).applySet(ctx, o)
		}
		if err != nil {
			return fmt.Errorf("set %s: %w", set, err)
		}
	}
	return nil
}
