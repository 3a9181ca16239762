package migration

import (
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

// coveredSet is a set on which migrate status reports.
type coveredSet struct {
	migrate.Options
	// needed reports that a problem of the set stops the start, and therefore decides the exit code.
	needed bool
}

// deliverySets are those without which their table is not served.
var deliverySets = []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks}

// coveredSets returns the sets that the flags name, or else those that the source is configured for or its database has.
func (c *migrateStatusCmd) coveredSets(t *selection.Table, src config.Source, o migrate.Options, db *sql.DB) (sets []coveredSet, _ error) {
	add := func(set migrate.Set, needed bool) {
		each := drivers.SetOptions(src, set)
		if set == o.Set || c.Set != "" {
			each.Payload = o.Payload
		}
		if !slices.ContainsFunc(sets, func(s coveredSet) bool { return s.Set == set }) {
			sets = append(sets, coveredSet{each, needed})
		}
	}
	if !c.coversAll() {
		for _, each := range c.eachSet(src, o) {
			add(each.Set, true)
		}
		return sets, nil
	}
	existing, err := drivers.ExistingSets(t.Ctx, src)
	if err != nil {
		return nil, err
	}
	// Without a complete file, any table that exists can be in use.
	inUse := func(set migrate.Set) bool { return (t.File == "" || c.Embedded) && slices.Contains(deliverySets, set) }
	if src.Table != nil || slices.Contains(existing, migrate.Stream) || !slices.ContainsFunc(existing, inUse) {
		add(drivers.TableSet(src), true)
	} else if !c.Embedded {
		c.withoutOutbox = existing
	}
	if stream, err := drivers.UsesStreamLayout(t.Ctx, db, src); err != nil {
		return nil, err
	} else if stream {
		add(migrate.Positions, true)
	}
	for _, further := range c.furtherSets(t, src, o) {
		add(further.Set, further.Set == migrate.Tasks || src.InboxOnly())
	}
	if src.Captured != nil {
		add(migrate.Capture, false)
	}
	for _, set := range existing {
		add(set, inUse(set))
	}
	return sets, nil
}

// copiesOf returns the sources of the copies that are configured or exist. needed is as in coveredSet.
func (c *migrateStatusCmd) copiesOf(t *selection.Table, src config.Source) (copies []config.Source, needed bool, _ error) {
	if configured, ok := t.Config.CopiesOf(src); ok && c.coversAll() {
		return []config.Source{configured}, true, nil
	}
	complete := t.File != "" && !c.Embedded
	if !c.coversAll() || complete && !src.CanHaveCopies() { // other copies are listed with their own source
		return nil, false, nil
	}
	sources, err := drivers.WithExistingCopies(t.Ctx, src)
	if err != nil {
		return nil, false, err
	}
	return sources[1:], !complete, nil
}
