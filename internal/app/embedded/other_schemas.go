package embedded

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
)

// maxNamedSchemas limits the schemas in a message.
const maxNamedSchemas = 3

// enqueueTables has the table of each set to which a client writes.
var enqueueTables = map[migrate.Set]string{migrate.Stream: "outbox_events", migrate.Tasks: "outbox_tasks"}

// checkOtherSchemas returns an error if the child lacks a table for events or tasks, while another PostgreSQL
// schema or MySQL database has Outrider's tables. The application may write to those, which nothing would serve.
func (c *child) checkOtherSchemas(ctx context.Context) error {
	if c.login.unused {
		return nil
	}
	for i, source := range c.config.Sources {
		if i > 0 && source.Name != addedTaskSource {
			continue // the file has its own address for it
		}
		// Later steps report a database that cannot be read.
		if own, others, err := c.findOtherSchemas(ctx, source); err == nil && len(others) > 0 {
			return c.otherSchemasError(source, own, others)
		}
	}
	return nil
}

// findOtherSchemas returns the schema of a source that lacks a table, and those that have one that it lacks.
// It omits the schemas that other sources name.
func (c *child) findOtherSchemas(ctx context.Context, source config.Source) (own string, others []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	existing, err := drivers.ExistingSets(ctx, source)
	if err != nil {
		return "", nil, err
	}
	absent := maps.Clone(enqueueTables)
	for _, set := range existing {
		delete(absent, set)
	}
	if !slices.ContainsFunc(drivers.RequiredSets(c.config, source), func(set migrate.Set) bool { return absent[set] != "" }) {
		return "", nil, nil
	}
	db, _, err := drivers.OpenApplicationDB(source)
	if err != nil {
		return "", nil, err
	}
	defer db.Close()
	var current sql.NullString
	function := map[outrider.Dialect]string{outrider.Postgres: "current_schema()", outrider.MySQL: "database()"}[source.Dialect()]
	if err := db.QueryRowContext(ctx, "select "+function).Scan(&current); err != nil {
		return "", nil, err
	}
	own = cmp.Or(source.PostgresSchema(), current.String, "(none)")
	others, err = drivers.SchemasWithAny(ctx, db, slices.Collect(maps.Values(absent)))
	return own, slices.DeleteFunc(others, func(name string) bool { return name == own || c.namesSchema(name) }), err
}

func (c *child) namesSchema(name string) bool {
	return slices.ContainsFunc(c.config.Sources, func(source config.Source) bool {
		schema, err := drivers.OwnSchema(source)
		return err == nil && schema == name
	})
}

func (c *child) otherSchemasError(source config.Source, own string, others []string) error {
	kind := "schema"
	if source.MySQL != nil {
		kind = "database"
	}
	names := strings.Join(others[:min(len(others), maxNamedSchemas)], ", ")
	if len(others) > maxNamedSchemas {
		names += fmt.Sprintf(" and %d more", len(others)-maxNamedSchemas)
	}
	setting := c.settings.advice("outrider.schema", c.settings.option("schema"))
	return outrider.WithHint(fmt.Errorf("the %s %s lacks tables that Outrider needs, but such tables exist in %s", kind, own, names),
		fmt.Sprintf("set %s to the %s to which the application writes; %s needs its own tables only if the others belong to another application", setting, kind, own))
}
