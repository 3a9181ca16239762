package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/internal/text/shell"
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

// schemaName is Options.Schema. The empty name leaves the choice to the connection.
type schemaName string

func (m *migrator) schema() schemaName { return schemaName(m.Schema) }

// enter selects the schema for the rest of the current transaction.
func (n schemaName) enter(ctx context.Context, tx querier) error {
	if n == "" {
		return nil
	}
	_, err := tx.ExecContext(ctx, pgschema.SetLocal(string(n)))
	return err
}

// read calls query with a querier that sees the tables of the schema.
func (n schemaName) read(ctx context.Context, db *sql.DB, query func(context.Context, querier) (*state, error)) (*state, error) {
	if n == "" {
		return query(ctx, db)
	}
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted, ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer tx.Rollback()
	if err := n.enter(ctx, tx); err != nil {
		return nil, err
	}
	s, err := query(ctx, tx)
	if err == nil && s.version() == 0 {
		_, err = n.exists(ctx, tx)
	}
	return s, err
}

// exists returns an error if the role cannot use the schema. PostgreSQL omits such a
// schema from the search path, so its tables would appear to be missing.
func (n schemaName) exists(ctx context.Context, q querier) (bool, error) {
	var usable bool
	var role string
	err := q.QueryRowContext(ctx, `select has_schema_privilege(oid, 'usage'), quote_ident(current_user)
		from pg_namespace where nspname = `+pgschema.Literal(string(n))).Scan(&usable, &role)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return false, nil
	case err == nil && !usable:
		return true, outrider.WithHint(fmt.Errorf("the role %s lacks privileges: USAGE on schema %s", role, n.quoted()),
			"grant usage on schema "+n.quoted()+" to "+role+"; see docs/guides/privileges.md")
	}
	return err == nil, err
}

// create checks first, because CREATE SCHEMA IF NOT EXISTS requires a privilege on the
// database even if the schema exists.
func (n schemaName) create(ctx context.Context, tx querier) error {
	if n == "" {
		return nil
	}
	if exists, err := n.exists(ctx, tx); exists || err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, "create schema "+n.quoted())
	if err == nil {
		return nil
	}
	err = fmt.Errorf("create schema %s: %w", n.quoted(), err)
	if sqldb.SQLState(err) == "42501" {
		return outrider.WithHint(err, "as the database's owner, run: create schema "+n.quoted()+" authorization ROLE, where ROLE runs the migrations")
	}
	return err
}

func (n schemaName) quoted() string { return pgschema.Quote(string(n)) }

// flag is the option that selects the schema on the command line.
func (n schemaName) flag() string {
	if n == "" {
		return ""
	}
	return " --schema=" + shell.Quote(string(n))
}
