package drivers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/migrate"
)

// MigrateOptions adjust a Migration. Without CreateOnly and AtStartup, it upgrades what exists.
type MigrateOptions struct {
	// Warn receives the warnings of the installation of a trigger or slot.
	Warn func(string)
	// BeforeCopy is capture.Admin.BeforeCopy.
	BeforeCopy func(table string, rows int64)
	// CreateOnly leaves existing tables and existing capture unchanged.
	CreateOnly bool
	// AtStartup applies the sets with migrate.UpAtStartup, and limits the rows that a new trigger copies.
	AtStartup bool
	// ForTests lets AtStartup convert an empty MySQL outbox without the privilege that a long run needs.
	ForTests bool
	// Release, if set, limits each set to the versions that this release knows.
	Release string
	// Rollout, if set, defers the migrations that a running process does not know.
	Rollout *Rollout
}

// LayoutChoice determines whether a Migration gives a MySQL outbox the stream layout.
type LayoutChoice int

// The values of LayoutChoice.
const (
	KeepLayout     LayoutChoice = iota
	LayoutOfSource              // see UsesStreamLayout
	StreamLayout
)

// A Migration is the plan for one source. Apply runs its parts in this order: the sets, the
// conversion to the stream layout, capture, copies, and the other existing sets.
type Migration struct {
	MigrateOptions
	Source config.Source
	Sets   []migrate.Options
	// Existing also upgrades the other sets of the database, and those of copies that the configuration lacks.
	Existing bool

	Layout       LayoutChoice
	Destinations []config.Destination // see EnsureStreamLayout
	// BeforeConversion is called if the outbox does not have the stream layout yet.
	BeforeConversion func()

	Capture bool           // install the source's capture, if it has one
	Copies  *config.Source // the derived source to install, or nil
}

// Migrated describes what a Migration did. A pointer is nil if its part did not run.
type Migrated struct {
	Sets       []MigratedSet
	Deferred   []DeferredSet
	Conversion *migrate.Conversion
	Capture    *capture.Result
	Copies     *CopyInstallation
}

// MigratedSet has the migrations that were applied to a set, which can be none.
type MigratedSet struct {
	Set    migrate.Set
	Copies bool
	Steps  []migrate.Step

	source string
}

// DeferredSet is a set that CreateOnly or Rollout has kept from its newest version.
type DeferredSet struct {
	Set        migrate.Set `json:"set"`
	Copies     bool        `json:"copies,omitempty"`
	Version    int         `json:"version"`
	Newest     int         `json:"newest"`
	Migrations []string    `json:"migrations"`
	// Reason is empty for CreateOnly.
	Reason string `json:"reason,omitempty"`
}

// StepsOf returns the migrations that were applied to a set of the source itself.
func (m *Migrated) StepsOf(set migrate.Set) []migrate.Step {
	for _, s := range m.Sets {
		if s.Set == set && !s.Copies {
			return s.Steps
		}
	}
	return nil
}

const createOnlyHint = "first upgrade all relays with the previous configuration; " +
	"then run migrate up without --create-only, or set migration.onUpgrade=before in the Helm chart"

// Apply migrates the source's database. After an error, the result has the sets that were completed.
func (m Migration) Apply(ctx context.Context, db *sql.DB) (Migrated, error) {
	r := &migrationRun{m, db, &Migrated{}}
	for _, part := range []func(context.Context) error{r.applySets, r.convert, r.installCapture, r.installCopies, r.upgradeExisting} {
		err := part(ctx)
		if m.CreateOnly && errors.Is(err, capture.ErrOutdated) {
			err = outrider.WithHint(err, createOnlyHint) // replaces the advice to run migrate up
		}
		if err != nil {
			return *r.done, err
		}
	}
	return *r.done, nil
}

// migrationRun is one call of Apply.
type migrationRun struct {
	Migration
	db   *sql.DB
	done *Migrated
}

// convert installs or upgrades the stream layout.
func (r *migrationRun) convert(ctx context.Context) error {
	switch r.Layout {
	case KeepLayout:
		return nil
	case LayoutOfSource:
		if uses, err := UsesStreamLayout(ctx, r.db, r.Source); !uses {
			return err
		}
	}
	layout, err := migrate.ReadLayout(ctx, r.db)
	if err != nil {
		return err
	}
	if skip, err := r.skipsConversion(ctx, layout); skip || err != nil {
		return err
	}
	if layout != migrate.StreamLayout {
		if err := r.checkConversion(ctx, r.db); err != nil {
			return err
		}
		r.BeforeConversion()
	}
	conversion, err := EnsureStreamLayout(ctx, r.db, r.Destinations)
	r.done.Conversion = &conversion
	return err
}

// skipsConversion reports whether the options rule out migrate.Convert, which also upgrades tables.
// With CreateOnly, it fails if an outbox that existed before would have to be converted.
func (r *migrationRun) skipsConversion(ctx context.Context, layout migrate.Layout) (bool, error) {
	positions := migrate.Options{Dialect: outrider.MySQL, Set: migrate.Positions}
	switch {
	case r.AtStartup && layout == migrate.StreamLayout:
		return true, r.applySet(ctx, positions)
	case !r.CreateOnly, len(r.done.StepsOf(migrate.Stream)) > 0:
		return false, nil
	case layout == migrate.StreamLayout:
		return true, r.applySet(ctx, positions)
	}
	state, err := migrate.Versions(ctx, r.db, migrate.Options{Dialect: outrider.MySQL})
	if err != nil || state.Version == 0 {
		return false, err
	}
	return true, outrider.WithHint(errors.New("the stream layout is required, but --create-only does not convert an existing outbox"), createOnlyHint)
}

func (r *migrationRun) installCapture(ctx context.Context) error {
	src := r.Source
	if !r.Capture || src.Captured == nil {
		return nil
	}
	if err := StartRefusal(ctx, src); err != nil { // a trigger copies rows before any relay starts
		return err
	}
	for _, set := range []migrate.Set{migrate.Capture, migrate.Ops} { // a resync requires the audit log
		if err := r.applySet(ctx, SetOptions(src, set)); err != nil {
			return err
		}
	}
	installer := CaptureAdmin(r.db, src.Dialect())
	installer.Warn, installer.CreateOnly, installer.Unattended = r.Warn, r.CreateOnly, r.AtStartup
	result, err := installer.Install(ctx, CaptureSpec(src))
	r.done.Capture = &result
	return err
}

func (r *migrationRun) installCopies(ctx context.Context) (err error) {
	if r.Copies == nil {
		return nil
	}
	if r.done.Copies, err = r.installCopySource(ctx, *r.Copies); err != nil {
		return fmt.Errorf("prepare table %s for its further destinations: %w", r.Source.Table.Name, err)
	}
	return nil
}
