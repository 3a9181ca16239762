package migrate

import (
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// explain adds the advice for rights that are missing to an error of a server.
func (m *migrator) explain(err error) error {
	switch {
	case m.Dialect == outrider.SQLite || outrider.Hint(err) != "":
		return err
	case m.Dialect == outrider.MySQL:
		return explainMySQL(err)
	}
	if strings.Contains(err.Error(), "Altering a distributed sequence") {
		return outrider.WithHint(err, "Citus distributes the tables of this schema, but Outrider's must stay on the coordinator: "+
			"use --schema with a schema that is not distributed; to create one, first turn off citus.enable_schema_based_sharding")
	}
	if m.Schema != "" && sqldb.SQLState(err) == "42501" && strings.Contains(err.Error(), "permission denied for schema ") {
		return outrider.WithHint(err, createGrant(m.schema().quoted()))
	}
	return explainRights(err, m.Schema)
}

// explainRights goes by the code, which every driver gives by SQLState. What is
// missing stands in the text, which is in the server's language: then the advice
// is the one for all cases.
func explainRights(err error, schema string) error {
	const owner = "only the role that owns the tables, or a member of that role, can alter them"
	switch text := err.Error(); {
	case sqldb.SQLState(err) == "3F000": // invalid_schema_name
		return outrider.WithHint(err, "no schema in the search_path exists, or the role cannot use it; to create one, add --schema NAME; for an existing one: "+createGrant("NAME"))
	case sqldb.SQLState(err) != "42501": // insufficient_privilege
		return err
	case strings.Contains(text, "permission denied for schema "):
		_, name, _ := strings.Cut(text, "permission denied for schema ")
		name, _, _ = strings.Cut(name, " ")
		return outrider.WithHint(err, createGrant(name))
	case strings.Contains(text, "permission denied for database "):
		_, name, _ := strings.Cut(text, "permission denied for database ")
		name, _, _ = strings.Cut(name, " ")
		return outrider.WithHint(err, "grant connect on database "+name+" to ROLE")
	case strings.Contains(text, "permission denied for table outbox_migrations"):
		return outrider.WithHint(err, "grant select on "+pgschema.Qualify(schema, "outbox_migrations")+" to ROLE (docs/guides/privileges.md lists all grants); to migrate: "+owner)
	case schema != "":
		return outrider.WithHint(err, owner+"; to create them: "+createGrant(pgschema.Quote(schema)))
	default:
		return outrider.WithHint(err, owner+"; to create them: "+createGrant("public"))
	}
}

func createGrant(schema string) string {
	return "grant usage, create on schema " + schema + " to ROLE, where ROLE runs the migrations; see docs/guides/privileges.md"
}
