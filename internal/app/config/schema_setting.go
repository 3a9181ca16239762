package config

import (
	"errors"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
	"github.com/outrider-dev/outrider/internal/text/yamltext"
)

// PostgresSchema returns the schema setting, or "" if the source has none.
func (s *Source) PostgresSchema() string {
	if s.Postgres == nil {
		return ""
	}
	return s.Postgres.Schema
}

// CheckSchemaFlag returns an error with a hint if name is not a valid value of --schema.
func CheckSchemaFlag(dialect outrider.Dialect, name string) error {
	if name != "" && dialect != outrider.Postgres {
		return outrider.WithHint(errors.New("--schema (OUTRIDER_SCHEMA) requires PostgreSQL"), insteadOfSchema(dialect))
	}
	if err := pgschema.Check(name); err != nil {
		return fmt.Errorf("--schema %q %w", name, err)
	}
	return nil
}

func insteadOfSchema(dialect outrider.Dialect) string {
	if dialect == outrider.MySQL {
		return "on MySQL, a schema is a database: name it in the URL, as in mysql://user@host:3306/outrider"
	}
	return "SQLite has no schemas; the tables must be in the application's file to share its transactions"
}

// AdhocInSchema is Adhoc with the value of --schema, which can be empty.
func AdhocInSchema(db, schema, to string) (*Config, error) {
	c, err := Adhoc(db, to)
	if err != nil || schema == "" {
		return c, err
	}
	if err := CheckSchemaFlag(c.Sources[0].Dialect(), schema); err != nil {
		return nil, err
	}
	c.Sources[0].Postgres.Schema = schema
	return c, nil
}

func (k *checker) postgresSchema(path, name string) {
	if err := pgschema.Check(name); err != nil {
		k.bad(path, "%v", err)
	}
}

// schemaKeyHint returns the advice for a schema key in the block of another database, or "".
func schemaKeyHint(block, key string) string {
	for _, dialect := range []outrider.Dialect{outrider.MySQL, outrider.SQLite} {
		if key == "schema" && strings.HasSuffix(block, "]."+dialect.String()) {
			return insteadOfSchema(dialect)
		}
	}
	return ""
}

// SchemaKey returns the schema setting as a line of YAML, or "" if the source has none.
func (s *Source) SchemaKey() string {
	if s.PostgresSchema() == "" {
		return ""
	}
	return "schema: " + yamltext.Quote(s.Postgres.Schema)
}
