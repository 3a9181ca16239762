package drivers

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/rowstore"
)

// SetOptions selects a set in the database of a source.
func SetOptions(src config.Source, set migrate.Set) migrate.Options {
	return migrate.Options{Dialect: src.Dialect(), Schema: src.PostgresSchema(), Set: set}
}

func hasSet(dialect outrider.Dialect, set migrate.Set) bool {
	return (set != migrate.Positions || dialect == outrider.MySQL) && (set != migrate.Capture || dialect != outrider.SQLite)
}

// ExistingSets returns the sets that a source's database has, in the order in which to apply them.
func ExistingSets(ctx context.Context, src config.Source) ([]migrate.Set, error) {
	db, dialect, err := OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	var existing []migrate.Set
	for _, set := range []migrate.Set{migrate.Stream, migrate.Positions, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops, migrate.Capture} {
		if !hasSet(dialect, set) {
			continue
		}
		state, err := migrate.Versions(ctx, db, SetOptions(src, set))
		if err != nil {
			return nil, err
		}
		if state.Version > 0 {
			existing = append(existing, set)
		}
	}
	return existing, nil
}

// RequiredSets returns the sets that MigrateAll applies to a source.
func RequiredSets(c *config.Config, src config.Source) []migrate.Set {
	sets := []migrate.Set{TableSet(src), migrate.Ops}
	r := src.Retention
	if !src.TasksOnly() && (len(c.WorkersOf(src.Name)) > 0 || r != nil && r.Tasks != nil) {
		sets = append(sets, migrate.Tasks)
	}
	if r != nil && r.Inbox > 0 && !src.InboxOnly() {
		sets = append(sets, migrate.Inbox)
	}
	if src.Captured != nil {
		sets = append(sets, migrate.Capture)
	}
	return sets
}

// WithExistingCopies returns a source, followed by those of the copies that exist. The configuration need not have
// their destinations, which can be the listeners of an application. For a source without an adopted table, it
// returns the copies of all adopted tables that are registered in its database.
func WithExistingCopies(ctx context.Context, src config.Source) ([]config.Source, error) {
	sources, origins := []config.Source{src}, []config.Source{src}
	if TableSet(src) != migrate.Rows && src.SQLite == nil {
		var err error
		if origins, err = registeredTables(ctx, src); err != nil {
			return nil, err
		}
	}
	for _, origin := range origins {
		if !origin.CanHaveCopies() {
			continue
		}
		copies := origin.CopySource()
		if exists, err := HasCopySchema(ctx, copies.Copies); err != nil {
			return nil, err
		} else if exists {
			sources = append(sources, copies)
		}
	}
	return sources, nil
}

// registeredTables returns a source for each adopted table of a database, or none if the login cannot read
// their registration. Such a source has no mapping, so it only locates the table's copies.
func registeredTables(ctx context.Context, src config.Source) (tables []config.Source, _ error) {
	db, _, err := OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	if state, err := migrate.Versions(ctx, db, SetOptions(src, migrate.Rows)); err != nil || state.Version == 0 {
		return nil, err
	}
	rows, err := db.QueryContext(ctx, "select source from outbox_row_sources order by source")
	if sqldb.IsDenied(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	names, err := sqldb.Collect(rows, sqldb.OneColumn[string])
	for _, name := range names {
		tables = append(tables, config.Source{Name: name, Postgres: src.Postgres, MySQL: src.MySQL, Drivers: src.Drivers, Table: &rowstore.Table{Name: name}})
	}
	return tables, err
}

// SchemasWithAny returns the schemas that have one of the tables, as far as the login has privileges on them.
// It also requires outbox_migrations, because an application's own table can have such a name.
func SchemasWithAny(ctx context.Context, db *sql.DB, tables []string) ([]string, error) {
	rows, err := db.QueryContext(ctx, `select table_schema from information_schema.tables
		where table_name in ('outbox_migrations', '`+strings.Join(tables, "', '")+`') group by table_schema
		having count(*) > 1 and count(case when table_name = 'outbox_migrations' then 1 end) = 1 order by table_schema`)
	if err != nil {
		return nil, err
	}
	return sqldb.Collect(rows, sqldb.OneColumn[string])
}

// OutboxesBesidePublic returns the PostgreSQL schemas that have an outbox or a queue, if a source has selected no
// schema, and public has neither. A schema that the source or its search path selects is a deliberate choice.
func OutboxesBesidePublic(ctx context.Context, src config.Source) ([]string, error) {
	if src.Postgres == nil || src.PostgresSchema() != "" {
		return nil, nil
	}
	db, _, err := OpenMigrationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close() // nothing was written
	var current sql.NullString
	if err := db.QueryRowContext(ctx, "select current_schema()").Scan(&current); err != nil || current.String != "public" {
		return nil, err
	}
	schemas, err := SchemasWithAny(ctx, db, []string{"outbox_events", "outbox_tasks", "outbox_row_sources"})
	if slices.Contains(schemas, "public") {
		return nil, err
	}
	return slices.DeleteFunc(schemas, func(name string) bool { return strings.HasSuffix(name, "_copies") }), err
}
