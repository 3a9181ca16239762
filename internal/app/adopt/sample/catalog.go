package sample

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore"
)

var (
	quotedForm = regexp.MustCompile(`^'([^']+)'`)
	numberForm = regexp.MustCompile(`^-?\d+$`)
	bareForm   = regexp.MustCompile(`^[\w -]+$`)
)

// CanHoldTime reports whether a column can store a time. SQLite has no time type.
func (t *Table) CanHoldTime(c rowstore.Column) bool {
	return c.Is("time") || c.Is("number") || t.DB.Dialect == outrider.SQLite && c.Is("text")
}

// ColumnList returns the column names, separated by commas.
func (t *Table) ColumnList() string {
	var out []string
	for _, c := range t.Columns {
		out = append(out, c.Name)
	}
	return strings.Join(out, ", ")
}

// Default returns the default expression of a column, or "".
func (t *Table) Default(column string) string { return t.definitions[column].Default }

// Comment returns the comment on a column, or "".
func (t *Table) Comment(column string) string { return t.definitions[column].Comment }

// readDefinitions reads the indexes, and the attributes that rowstore.Column lacks.
func (t *Table) readDefinitions(ctx context.Context) error {
	db := sqldb.New(t.DB.Pool, t.DB.Dialect, sqldb.Options{})
	columns, err := db.Columns(ctx, t.Name)
	if err != nil {
		return err
	}
	t.definitions = map[string]sqldb.Column{}
	for _, c := range columns {
		t.definitions[c.Name] = c
	}
	indexes, err := sqldb.Indexes(db.With(ctx), db.Dialect, t.Name)
	t.Indexes = slices.DeleteFunc(indexes, func(x Index) bool { return !x.Ordered })
	return err
}

// readKind sets Kind.
func (t *Table) readKind() error {
	query := `select type from sqlite_master where name = ` + t.DB.Literal(t.BareName)
	switch t.DB.Dialect {
	case outrider.Postgres:
		query = `select case relkind when 'r' then 'table' when 'p' then 'partitioned' else 'view' end from pg_class where oid = to_regclass(` + t.DB.Literal(t.Quoted) + `)`
	case outrider.MySQL:
		query = `select case when table_type like '%VIEW' then 'view' when create_options like '%partitioned%' then 'partitioned' else 'table' end from information_schema.tables
			where table_schema = ` + t.Schema + ` and table_name = ` + t.DB.Literal(t.BareName)
	}
	kinds, err := t.DB.Strings(query)
	if len(kinds) > 0 {
		t.Kind = kinds[0]
	}
	return err
}

// AutoIncrement returns the columns whose values the database increments. In SQLite that is the rowid.
func (t *Table) AutoIncrement() (names []string) {
	for _, c := range t.Columns {
		if t.definitions[c.Name].AutoIncrement || t.IsRowID(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

// SequenceBlocks describes a column's PostgreSQL sequence if it hands out blocks of values.
func (t *Table) SequenceBlocks(column string) string {
	if t.DB.Dialect != outrider.Postgres {
		return ""
	}
	settings, _ := t.DB.Strings(`select s.seqrelid::regclass || ' has INCREMENT ' || s.seqincrement || ' and CACHE ' || s.seqcache
		from pg_attribute a left join pg_attrdef f on f.adrelid = a.attrelid and f.adnum = a.attnum
		join pg_sequence s on s.seqrelid = to_regclass(pg_get_serial_sequence(a.attrelid::regclass::text, a.attname))
			or s.seqrelid in (select refobjid from pg_depend where classid = 'pg_attrdef'::regclass and objid = f.oid and refclassid = 'pg_class'::regclass)
		where a.attrelid = to_regclass(` + t.DB.Literal(t.Quoted) + `) and a.attname = ` + t.DB.Literal(column) + ` and (s.seqincrement <> 1 or s.seqcache > 1)`) // the rows are checked as well
	if len(settings) == 0 {
		return ""
	}
	return "sequence " + settings[0] + ", so writers can take values of " + column + " in blocks"
}

// Jobs returns the triggers and scheduled statements, in any schema, that mention the table.
func (t *Table) Jobs() ([]string, error) {
	name := t.DB.Literal("%" + t.BareName + "%")
	switch t.DB.Dialect {
	case outrider.Postgres:
		out, err := t.DB.Strings(`select pg_get_triggerdef(t.oid) || ': ' || p.prosrc from pg_trigger t join pg_proc p on p.oid = t.tgfoid where not t.tgisinternal and p.prosrc ilike ` + name)
		if err != nil || t.DB.Number(`select count(*) from pg_class where oid = to_regclass('cron.job')`) == 0 {
			return out, err
		}
		cron, _ := t.DB.Strings(`select command from cron.job`) // this needs a privilege
		return append(out, cron...), nil
	case outrider.MySQL: // a statement in another schema must name this schema
		return t.DB.Strings(`select concat('event ', event_name, ': ', event_definition) from information_schema.events
				where event_definition like ` + name + ` and (event_schema = ` + t.Schema + ` or event_definition like concat('%', ` + t.Schema + `, '%'))
			union all select concat('trigger ', trigger_name, ': ', action_statement) from information_schema.triggers
				where action_statement like ` + name + ` and (event_object_schema = ` + t.Schema + ` or action_statement like concat('%', ` + t.Schema + `, '%'))`)
	}
	return t.DB.Strings(`select sql from sqlite_master where type = 'trigger'`)
}

// ForeignKeys describes the foreign keys from and to the table.
func (t *Table) ForeignKeys() ([]string, error) {
	name := t.DB.Literal(t.BareName)
	switch t.DB.Dialect {
	case outrider.Postgres:
		table := `to_regclass(` + t.DB.Literal(t.Quoted) + `)`
		return t.DB.Strings(`select conname || ' on ' || conrelid::regclass || ': ' || pg_get_constraintdef(oid) from pg_constraint
			where contype = 'f' and (conrelid = ` + table + ` or confrelid = ` + table + `) order by 1`)
	case outrider.MySQL:
		return t.DB.Strings(`select concat(constraint_name, ' on ', table_name, ' references ', referenced_table_name) from information_schema.referential_constraints
			where constraint_schema = ` + t.Schema + ` and table_name = ` + name + ` or unique_constraint_schema = ` + t.Schema + ` and referenced_table_name = ` + name + ` order by 1`)
	}
	return t.DB.Strings(`select m.name || ' references ' || k."table" from sqlite_master m, pragma_foreign_key_list(m.name) k where m.type = 'table' and ` + name + ` in (m.name, k."table") order by 1`)
}

// IsJSON reports whether a column has a JSON type.
func IsJSON(c rowstore.Column) bool { return strings.HasPrefix(strings.ToLower(c.Type), "json") }

// Column returns the named column, or the zero Column.
func (t *Table) Column(name string) rowstore.Column {
	if i := slices.IndexFunc(t.Columns, func(c rowstore.Column) bool { return c.Name == name }); i >= 0 {
		return t.Columns[i]
	}
	return rowstore.Column{}
}

// DefaultValue returns the default of a column if it is a constant, or "".
func (t *Table) DefaultValue(column string) string {
	value := t.Default(column)
	if text := quotedForm.FindStringSubmatch(value); text != nil {
		return text[1]
	}
	if numberForm.MatchString(value) || t.DB.Dialect == outrider.MySQL && bareForm.MatchString(value) && !strings.EqualFold(value, "null") {
		return value // MariaDB writes quotes
	}
	return ""
}
