package migrate

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider"
)

// ErrScriptSchema reports a name in Options.Schema that generated SQL cannot contain.
var ErrScriptSchema = errors.New("the schema name must have 1 to 63 letters, digits, underscores or hyphens")

// Script is one migration in a form that another migration tool can run.
type Script struct {
	Set     Set
	Version int
	Name    string
	// Statements have no final semicolon. Send each one as a query, without parameters.
	Statements []string
}

// Scripts returns the migrations after version from, up to Options.To, for PostgreSQL or MySQL.
//
// A script records itself in outbox_migrations. It changes nothing if its migration is already
// recorded, and leaves the session's settings as they were. It creates Options.Schema if
// necessary. On MySQL, Options.Schema names a database other than the connection's.
func Scripts(o Options, from int) ([]Script, error) {
	m, err := newPrinter(o)
	if err != nil {
		return nil, err
	}
	switch {
	case m.Dialect == outrider.SQLite:
		return nil, errors.New("migrate: scripts require PostgreSQL or MySQL")
	case m.Schema != "" && !scriptSchema.MatchString(m.Schema):
		return nil, fmt.Errorf("%w, got %q", ErrScriptSchema, m.Schema)
	case from < 0:
		return nil, fmt.Errorf("%w: %d", ErrNoVersion, from)
	}
	if err := m.known(max(from, o.To)); err != nil {
		return nil, err
	}
	var scripts []Script
	for _, f := range m.files[from:] {
		if o.To > 0 && f.version > o.To {
			break
		}
		script := Script{Set: m.Set, Version: f.version, Name: f.name}
		if m.Dialect == outrider.Postgres {
			script.Statements = []string{m.postgresBlock(f)}
		} else if script.Statements, err = m.mysqlStatements(f); err != nil {
			return nil, err
		}
		scripts = append(scripts, script)
	}
	return scripts, nil
}

// newPrinter returns a migrator that only generates SQL, and therefore accepts a schema on MySQL.
func newPrinter(o Options) (*migrator, error) {
	schema := o.Schema
	if o.Dialect == outrider.MySQL {
		o.Schema = ""
	}
	m, err := newMigrator(o)
	if err == nil {
		m.Schema = schema
	}
	return m, err
}

// sqlInSchema is UpgradeSQL for options with a schema.
func sqlInSchema(o Options, from int) (string, error) {
	scripts, err := Scripts(o, from)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for _, s := range scripts {
		fmt.Fprintf(&b, "-- Set %s, version %d: %s\n%s;\n\n", s.Set, s.Version, s.Name, strings.Join(s.Statements, ";\n"))
	}
	// TextInsert fails for the sets that applications do not write to.
	if insert, err := TextInsert(o); err == nil && from == 0 {
		b.WriteString("-- Run this in the application's transaction:\n" + commentedOut(insert) + duplicateCheck(o))
	}
	return b.String(), nil
}

// qualifyInsert adds the schema to the table of an INSERT statement.
func (m *migrator) qualifyInsert(statement string) string {
	if m.Schema == "" {
		return statement
	}
	schema := m.schema().quoted()
	if m.Dialect == outrider.MySQL {
		schema = backquote(m.Schema)
	}
	return strings.Replace(statement, "insert into ", "insert into "+schema+".", 1)
}

var (
	// scriptSchema admits no character that needs escaping in SQL or in a tool's file format.
	scriptSchema = regexp.MustCompile(`^[\pL\pN_-]{1,63}$`)
	// viewName matches the name of a view, and the tables in its definition.
	viewName    = regexp.MustCompile(`\b(view|from|join) (outbox_\w+)`)
	commentLine = regexp.MustCompile(`(?m)^[ \t]*--.*\n`)
)

// uncommentedUpSQL omits comment lines, which some tools interpret as directives.
func (m *migrator) uncommentedUpSQL(f file) string {
	return strings.TrimSpace(commentLine.ReplaceAllString(m.upSQL(f), ""))
}

// postgresBlock wraps a migration in one DO statement. It is therefore atomic in any tool,
// and no tool needs to split function bodies.
func (m *migrator) postgresBlock(f file) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	recorded := func(version int) string {
		return fmt.Sprintf("exists (select from outbox_migrations where set_name = '%s' and version = %d)", m.Set, version)
	}
	line("do $outrider$")
	if m.Schema != "" {
		line("declare\ncaller_path text := current_setting('search_path');")
	}
	line("begin\nperform pg_advisory_xact_lock(%d);", lockKey)
	// IF NOT EXISTS would require the CREATE privilege even if the object exists.
	if m.Schema != "" {
		line("if not exists (select from pg_namespace where nspname = '%s') then\n    create schema \"%[1]s\";\nend if;", m.Schema)
		line(`perform set_config('search_path', '"%s"', true);`, m.Schema)
	}
	line("if (%s) = 0 then\n%s;\nend if;", m.exists("outbox_migrations"), indent(m.createMigrations()))
	if f.version > 1 {
		line("if not %s then\n    raise exception 'apply version %d of the Outrider set %s first';\nend if;", recorded(f.version-1), f.version-1, m.Set)
	}
	line("if not %s then\nexecute $migration$\n%s\n$migration$;\nend if;", recorded(f.version), m.uncommentedUpSQL(f))
	if m.Payload != 0 && strings.Contains(f.up, "{{payload}}") {
		line("if pg_typeof((null::%s).payload) <> '%s'::regtype then\n    raise exception '%[1]s.payload is not of type %[2]s';\nend if;", m.set.first, m.Payload)
	}
	if m.Schema != "" {
		line("perform set_config('search_path', caller_path, true);")
	}
	return b.String() + "end $outrider$"
}

// ownColumns distinguish a set's first table from an application's table of the same name.
var ownColumns = map[Set]string{Stream: "order_key, done_at", Tasks: "task_type, unique_now", Inbox: "consumer, event_id, handled_at"}

// mysqlStatements qualifies each name, because a script cannot undo USE.
func (m *migrator) mysqlStatements(f file) ([]string, error) {
	const create, seed = "create table if not exists ", "insert ignore into "
	var statements []string
	qualifier, current := "", "database()"
	if database := m.Schema; database != "" {
		statements = append(statements, "create database if not exists "+backquote(database))
		qualifier, current = backquote(database)+".", "'"+database+"'"
	}
	parts := strings.Split(m.createMigrations()+";\n"+strings.TrimSuffix(m.uncommentedUpSQL(f), ";"), ";\n")
	for _, part := range parts[:len(parts)-1] {
		if rows, ok := strings.CutPrefix(strings.TrimSpace(part), seed); ok {
			statements = append(statements, seed+qualifier+rows)
			continue
		}
		if strings.HasPrefix(strings.TrimSpace(part), "create or replace ") {
			statements = append(statements, viewName.ReplaceAllString(strings.TrimSpace(part), "${1} "+qualifier+"${2}"))
			continue
		}
		if change, ok := strings.CutPrefix(strings.TrimSpace(part), "alter table "); ok && strings.Contains(change, " set default ") {
			statements = append(statements, "alter table "+qualifier+change)
			continue
		}
		if change, ok := strings.CutPrefix(strings.TrimSpace(part), "update "); ok { // its condition must exclude the rows that it has changed
			statements = append(statements, "update "+qualifier+change)
			continue
		}
		if strings.Contains(part, alterName) {
			statements = append(statements, strings.NewReplacer("database()", current, "'alter table ", "'alter table "+qualifier).Replace(strings.TrimSpace(part)))
			continue
		}
		definition, ok := strings.CutPrefix(strings.TrimSpace(part), create)
		if !ok {
			return nil, fmt.Errorf("migrate: version %d of the set %s has a statement that cannot be repeated: %.40s", f.version, m.Set, part)
		}
		statements = append(statements, create+qualifier+definition)
		if columns := ownColumns[m.Set]; columns != "" && strings.HasPrefix(definition, m.set.first+" ") {
			statements = append(statements, fmt.Sprintf("-- Fails if the application has its own table of this name.\ndo (select concat(%s) from %s%s limit 0)", columns, qualifier, m.set.first))
		}
	}
	record := strings.ReplaceAll(m.qualifyInsert(parts[len(parts)-1]), "database()", current)
	return append(statements, record+"\non duplicate key update set_name = set_name"), nil
}
