package embedded

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
)

// errCannotCreate marks an error that the relay's privileges would not fix.
var errCannotCreate = errors.New("the login is not allowed to create or upgrade Outrider's tables")

// createTables creates what the configuration needs and the parent has not created.
func (c *child) createTables(ctx context.Context) error {
	s, payload := c.settings, outrider.PayloadBytea
	if s.JSONPayload {
		payload = outrider.PayloadJSON
	}
	err := drivers.MigrateAll(ctx, c.config, payload, c.log)
	if !sqldb.IsTableDenied(err) {
		return err
	}
	existing, unreadable := drivers.ExistingSets(ctx, c.config.Sources[0])
	if unreadable != nil || len(existing) == 0 { // MySQL hides a table from a login without privileges on it
		return err
	}
	needed := c.neededSets()
	hint := "run outrider migrate up as the owner of the schema, or set outrider.embedded.username and outrider.embedded.password to that login"
	if slices.ContainsFunc(needed, func(set migrate.Set) bool {
		return !slices.Contains(existing, set) && !slices.Contains(s.MigrationSets, set)
	}) {
		hint = "so that Flyway's user creates them, set " + setsProperty(s.MigrationSets, needed)
	}
	return outrider.WithHint(fmt.Errorf("%w: %w", errCannotCreate, err), hint)
}

// describeMigrations names the properties that create the tables, if they are off and err can be the result.
func (c *child) describeMigrations(err error) string {
	s := c.settings
	if s.CreateTables || !errors.Is(err, migrate.ErrMissing) && !isDenied(err) {
		return ""
	}
	text, needed := "\nIf the tables do not exist, set outrider.migrations.enabled=true", c.neededSets()
	if slices.ContainsFunc(needed, func(set migrate.Set) bool { return !slices.Contains(s.MigrationSets, set) }) {
		text += " and " + setsProperty(s.MigrationSets, needed)
	}
	return text + "."
}

// isDenied reports whether err is about privileges. For a table that does not exist, the hint names USAGE only as a second cause.
func isDenied(err error) bool {
	hint := outrider.Hint(err)
	absent := errors.Is(err, migrate.ErrMissing) && strings.Contains(hint, "USAGE")
	return sqldb.IsTableDenied(err) || !absent && strings.Contains(hint, "privilege")
}

// neededSets returns the sets of the application's database that the parent can create.
func (c *child) neededSets() []migrate.Set {
	return slices.DeleteFunc(drivers.RequiredSets(c.config, c.config.Sources[0]), func(set migrate.Set) bool { return set == migrate.Capture })
}

// setsProperty keeps the current sets, because the application can use tables that the child does not.
func setsProperty(current, needed []migrate.Set) string {
	text := "outrider.migrations.sets=" + joinSets(slices.Concat(needed, current))
	if slices.ContainsFunc(current, func(set migrate.Set) bool { return !slices.Contains(needed, set) }) {
		text += " (delivery needs only " + joinSets(needed) + ")"
	}
	return text
}

func joinSets(sets []migrate.Set) string {
	var names []string
	for _, set := range sets {
		if !slices.Contains(names, string(set)) {
			names = append(names, string(set))
		}
	}
	return strings.Join(names, ",")
}
