package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/pgschema"
	"github.com/outrider-dev/outrider/internal/shell"
)

func checkSchemaOption(o Options) error {
	if o.Schema != "" && o.Dialect != outrider.Postgres {
		return outrider.WithHint(errors.New("migrate: Options.Schema is supported on PostgreSQL only"),
			"to keep the tables separate, connect to another MySQL database or SQLite file")
	}
	if err := pgschema.Check(o.Schema); err != nil {
		return fmt.Errorf("migrate: Options.Schema: %q %w", o.Schema, err)
	}
	return nil
}

// enterSchema selects Options.Schema for the rest of the current transaction.
func (m *migrator) enterSchema(ctx context.Context, tx querier) error {
	if m.Schema == "" {
		return nil
	}
	_, err := tx.ExecContext(ctx, pgschema.SetLocal(m.Schema))
	return err
}

// readInSchema calls read with a querier that sees the tables of Options.Schema.
func (m *migrator) readInSchema(ctx context.Context, db *sql.DB, read func(context.Context, querier) (*state, error)) (*state, error) {
	if m.Schema == "" {
		return read(ctx, db)
	}
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted, ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	if err := m.enterSchema(ctx, tx); err != nil {
		return nil, err
	}
	s, err := read(ctx, tx)
	if err == nil && s.version() == 0 {
		_, err = m.schemaExists(ctx, tx)
	}
	return s, err
}

// schemaExists returns an error if the role cannot use Options.Schema. PostgreSQL omits such a
// schema from the search path, so its tables would appear to be missing.
func (m *migrator) schemaExists(ctx context.Context, q querier) (bool, error) {
	var usable bool
	var role string
	err := q.QueryRowContext(ctx, `select has_schema_privilege(oid, 'usage'), quote_ident(current_user)
		from pg_namespace where nspname = `+pgschema.Literal(m.Schema)).Scan(&usable, &role)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return false, nil
	case err == nil && !usable:
		return true, outrider.WithHint(fmt.Errorf("the role %s lacks privileges: USAGE on schema %s", role, m.quotedSchema()),
			"grant usage on schema "+m.quotedSchema()+" to "+role+"; see docs/guides/privileges.md")
	}
	return err == nil, err
}

// createSchema checks first, because CREATE SCHEMA IF NOT EXISTS requires a privilege on the
// database even if the schema exists.
func (m *migrator) createSchema(ctx context.Context, tx querier) error {
	if m.Schema == "" {
		return nil
	}
	if exists, err := m.schemaExists(ctx, tx); exists || err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, "create schema "+m.quotedSchema())
	if err == nil {
		return nil
	}
	err = fmt.Errorf("create schema %s: %w", m.quotedSchema(), err)
	if sqlState(err) == "42501" {
		return outrider.WithHint(err, "as the database's owner, run: create schema "+m.quotedSchema()+" authorization ROLE, where ROLE runs the migrations")
	}
	return err
}

func (m *migrator) quotedSchema() string { return pgschema.Quote(m.Schema) }

func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState()
	}
	return ""
}

// schemaFlag is the option that selects Options.Schema on the command line.
func (m *migrator) schemaFlag() string {
	if m.Schema == "" {
		return ""
	}
	return " --schema=" + shell.Quote(m.Schema)
}
