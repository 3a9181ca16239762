package pgstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/internal/text/shell"
	"github.com/outrider-dev/outrider/rowstore"
)

// OpenDB returns a pool whose statements use the tables of cfg.Schema, for packages ops and migrate.
// Of cfg it uses DSN, DSNSource and Schema. It does not connect. The pool works through a transaction
// pooler, where it sets the search path in each transaction.
func OpenDB(cfg Config) (*sql.DB, error) {
	if err := cfg.checkSchema(); err != nil {
		return nil, err
	}
	conn, err := pglogin.ParseDSN(cfg.DSN)
	if err != nil {
		return nil, err
	}
	conn.DefaultQueryExecMode = pgx.QueryExecModeExec
	return pglogin.New(cfg.DSN, cfg.DSNSource).OpenSchema(*conn, cfg.Schema), nil
}

func (c Config) checkSchema() error {
	if err := pgschema.Check(c.Schema); err != nil {
		return fmt.Errorf("pgstore: Config.Schema: %q %w", c.Schema, err)
	}
	return nil
}

// searchPath is the schema setting of one store.
type searchPath struct {
	schema string
	// adopted keeps the application's schemas in the search path, after schema.
	adopted bool
}

// statement returns "" or a statement, with a leading separator, that follows the other settings.
func (p searchPath) statement(local bool) string {
	switch {
	case p.schema == "":
		return ""
	case p.adopted:
		return ";" + sqldb.AddSchema(p.schema, local)
	case local:
		return ";" + pgschema.SetLocal(p.schema)
	}
	return "; set search_path = " + sqldb.For(outrider.Postgres).Quote(p.schema)
}

func (c Config) streamPath() searchPath { return searchPath{schema: c.Schema} }

// applicationSchema returns the schema of an adopted table with an unqualified name, or "" if the
// name needs none. db must have the default search path, because Outrider's schema can contain a
// table of the same name.
func (p searchPath) applicationSchema(ctx context.Context, db *sql.DB, t rowstore.Table) (schema string, err error) {
	if named, _ := rowstore.CutName(t.Name); p.schema == "" || !p.adopted || named != "" {
		return "", nil
	}
	err = db.QueryRowContext(ctx, `select nspname from pg_class c join pg_namespace n on n.oid = relnamespace where c.oid = to_regclass($1)`,
		sqldb.For(outrider.Postgres).QuoteTable(t.Name)).Scan(&schema)
	if errors.Is(err, sql.ErrNoRows) {
		return "", outrider.WithHint(fmt.Errorf("table %s does not exist in the connection's search_path", t.Name),
			"the schema setting does not apply to an adopted table; write its name as SCHEMA.TABLE, and check the role's USAGE privilege on that schema")
	}
	return schema, err
}

func (c Config) errNoEvents() error {
	if c.Schema != "" {
		return outrider.WithHint(fmt.Errorf("pgstore: table outbox_events does not exist in schema %q, or the role lacks USAGE on the schema", c.Schema),
			"create it with: outrider migrate up --db DSN --schema="+shell.Quote(c.Schema))
	}
	return outrider.WithHint(errors.New("pgstore: table outbox_events does not exist in the search path"),
		"create it with: outrider migrate up --db DSN")
}
