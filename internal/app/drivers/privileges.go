package drivers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// Privileges are those that a PostgreSQL role needs for a purpose; see docs/guides/privileges.md.
// They omit optional privileges, which a relay reports when it needs them.
type Privileges []privilege

type privilege struct {
	name   string
	object string // in the syntax of GRANT: a table, or "sequence NAME"
}

// grant returns each of the space-separated privileges on each object.
func grant(names string, objects ...string) (out Privileges) {
	for _, object := range objects {
		for name := range strings.SplitSeq(names, " ") {
			out = append(out, privilege{name, object})
		}
	}
	return out
}

// The privileges for each purpose.
var (
	// ToInspect is for status, list and show.
	ToInspect = grant("select", "outbox_migrations", "outbox_events", "outbox_source", "outbox_leases", "outbox_relays",
		"outbox_exceptions", "outbox_held_keys", "outbox_journal", "sequence outbox_events_id_seq")
	// ToAct is for retry and skip as well.
	ToAct = slices.Concat(ToInspect, grant("update", "outbox_exceptions", "outbox_held_keys"), toAudit)
	// ToRetire is for retire.
	ToRetire = slices.Concat(ToInspect, toAudit, grant("update", "outbox_leases"),
		grant("delete", "outbox_leases", "outbox_exceptions", "outbox_held_keys", "outbox_journal"))
	// ToPause is for pause and resume.
	ToPause = slices.Concat(ToInspect, grant("select insert delete", "outbox_pauses"))
	// ToReadAudit is for audit list and audit verify.
	ToReadAudit = slices.Concat(ToInspect, grant("select", "outbox_audit", "outbox_audit_head"))
	// ToOperate is for bulk operations.
	ToOperate = slices.Concat(ToAct, grant("insert", "outbox_exceptions"), grant("insert update", "outbox_operation_policies"),
		grant("select insert update delete", "outbox_operations", "outbox_operation_items", "outbox_operation_scopes", "outbox_overrides"))
	// toAudit is for every change, once the ops tables exist.
	toAudit = slices.Concat(grant("select insert", "outbox_audit"), grant("select insert update", "outbox_audit_head"),
		grant("select", "outbox_operation_policies"))
	// toRelay is for a relay.
	toRelay = slices.Concat(toChangeState, grant("select insert", "outbox_server"))
	// toChangeState is the part of toRelay that operators also have.
	toChangeState = slices.Concat(ToInspect, grant("insert update", "outbox_source"), grant("insert delete", "outbox_journal"),
		grant("insert update delete", "outbox_leases", "outbox_relays", "outbox_exceptions", "outbox_held_keys"))
)

func relayPrivileges(s config.Source) Privileges {
	if s.Postgres != nil && s.Postgres.Doorbell {
		return slices.Concat(toRelay, grant("update", "sequence outbox_doorbell"))
	}
	return toRelay
}

const privilegesDoc = "see docs/guides/privileges.md"

// checkPrivileges reports all privileges that the connection's role lacks, with the GRANT statements
// as the hint. It ignores missing tables, which the schema check reports.
func checkPrivileges(ctx context.Context, db *sql.DB, schema string, want Privileges) error {
	if schema == "" { // otherwise migrate.Check reports it, and other schemas are irrelevant
		if err := checkSchemaUsage(ctx, db); err != nil {
			return err
		}
	}
	role, lacks, err := missingPrivileges(ctx, db, want)
	if err != nil || len(lacks) == 0 {
		return err
	}
	var objects []string
	of := map[string][]string{}
	for _, p := range lacks {
		if of[p.object] == nil {
			objects = append(objects, p.object)
		}
		of[p.object] = append(of[p.object], p.name)
	}
	var names, granted []string
	for _, o := range objects {
		names = append(names, strings.ToUpper(strings.Join(of[o], ", "))+" on "+o)
		granted = append(granted, fmt.Sprintf("grant %s on %s to %s", strings.Join(of[o], ", "), qualifyObject(schema, o), role))
	}
	text := strings.Join(names[:min(3, len(names))], ", ")
	if len(names) > 3 {
		text += " and more"
	}
	return outrider.WithHint(fmt.Errorf("the role %s lacks privileges: %s", role, text), strings.Join(granted, "; ")+"; "+privilegesDoc)
}

// qualifyObject adds schema to a privilege's object, because the operator's search path lacks it.
func qualifyObject(schema, object string) string {
	name := strings.LastIndexByte(object, ' ') + 1
	return object[:name] + pgschema.Qualify(schema, object[name:])
}

// checkSchemaUsage reports a lack of USAGE on the schema, which makes its tables appear to be missing.
func checkSchemaUsage(ctx context.Context, db *sql.DB) error {
	var role, schema string
	err := db.QueryRowContext(ctx, `
		select quote_ident(current_user), quote_ident(n.nspname)
		from pg_class c join pg_namespace n on n.oid = c.relnamespace
		where c.relname = 'outbox_events' and to_regclass('outbox_events') is null
		  and not has_schema_privilege(n.oid, 'USAGE')
		order by n.nspname <> 'public', n.nspname limit 1`).Scan(&role, &schema)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	return outrider.WithHint(fmt.Errorf("the role %s cannot access outbox_events: it lacks USAGE on schema %s", role, schema),
		fmt.Sprintf("grant usage on schema %s to %s; %s", schema, role, privilegesDoc))
}

func missingPrivileges(ctx context.Context, db *sql.DB, want Privileges) (role string, lacks Privileges, err error) {
	if err := db.QueryRowContext(ctx, "select quote_ident(current_user)").Scan(&role); err != nil {
		return "", nil, err
	}
	values := make([]string, len(want))
	for i, r := range want {
		name, isSequence := strings.CutPrefix(r.object, "sequence ")
		values[i] = fmt.Sprintf("(%d, %t, '%s', '%s')", i, isSequence, name, r.name)
	}
	rows, err := db.QueryContext(ctx, `
		select at from (values `+strings.Join(values, ", ")+`) w (at, seq, name, privilege)
		where not case when seq then has_sequence_privilege(to_regclass(name)::oid, privilege)
		               else has_table_privilege(to_regclass(name)::oid, privilege) end
		order by at`)
	if err != nil {
		return "", nil, err
	}
	missing, err := sqldb.Collect(rows, sqldb.OneColumn[int])
	for _, i := range missing {
		lacks = append(lacks, want[i])
	}
	return role, lacks, err
}

// ExplainPrivileges adds the missing GRANT statements to a permission error. want is what the command needs.
func ExplainPrivileges(ctx context.Context, s config.Source, want Privileges, err error) error {
	var pg *pgconn.PgError
	if s.Postgres == nil || !errors.As(err, &pg) || pg.Code != "42501" { // insufficient_privilege
		return err
	}
	db, _, oerr := OpenExistingDB(s)
	if oerr != nil {
		return err
	}
	defer db.Close() // nothing was written
	if missing := checkPrivileges(ctx, db, s.PostgresSchema(), want); missing != nil && outrider.Hint(missing) != "" {
		return outrider.WithHint(err, outrider.Hint(missing))
	}
	return err
}

// CurrentUser returns the name by which GRANT refers to the login of a source. On MySQL, it is NAME@HOST.
func CurrentUser(ctx context.Context, s config.Source) (name string, _ error) {
	db, _, err := OpenExistingDB(s)
	if err != nil {
		return "", err
	}
	defer db.Close() // nothing was written
	err = db.QueryRowContext(ctx, "select current_user").Scan(&name)
	return name, err
}
