package retention

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// keyCatalog reads the keys of the event table from the database's catalog.
type keyCatalog struct {
	m      *mapping.Mapping
	db     *state.DB
	cached atomic.Pointer[tableKeys]
}

// tableKeys describes the keys that affect the deletion of rows.
type tableKeys struct {
	references []foreignKey
	hint       string // makes MySQL use the index on the ID
	reusesIDs  bool   // SQLite assigns the highest ID again after its row is deleted
	readAt     time.Time
}

// foreignKey is a constraint that references the event table.
type foreignKey struct {
	name     string
	table    string   // the referencing table, quoted
	cascades bool     // deleting an event deletes or updates the referencing rows
	matches  []string // a condition for each column
}

// foreignKeyQueries return a row for each column of a foreign key: its schema, table and name,
// whether it cascades, and the referencing and referenced column.
var foreignKeyQueries = map[outrider.Dialect]string{
	outrider.Postgres: `
		with recursive tree (id) as (select to_regclass(?)::oid union select inhrelid from pg_inherits join tree on inhparent = id)
		select n.nspname, c.relname, k.conname, k.confdeltype not in ('a', 'r'), a.attname, b.attname
		from pg_constraint k
		join pg_class c on c.oid = k.conrelid
		join pg_namespace n on n.oid = c.relnamespace
		cross join unnest(k.conkey, k.confkey) u (referencing, referenced)
		join pg_attribute a on a.attrelid = k.conrelid and a.attnum = u.referencing
		join pg_attribute b on b.attrelid = k.confrelid and b.attnum = u.referenced
		where k.contype = 'f' and k.confrelid in (table tree)
			and not exists (select from pg_constraint p where p.oid = k.conparentid and p.confrelid in (table tree))`,
	// MariaDB hides the rule from users who can only read the referencing table. It then counts as cascading.
	outrider.MySQL: `
		select k.table_schema, k.table_name, k.constraint_name,
			not exists (select 1 from information_schema.referential_constraints r where r.constraint_schema = k.constraint_schema
				and r.table_name = k.table_name and r.constraint_name = k.constraint_name and r.delete_rule in ('RESTRICT', 'NO ACTION')),
			k.column_name, k.referenced_column_name
		from information_schema.key_column_usage k
		where k.referenced_table_schema = coalesce(nullif(?, ''), database()) and k.referenced_table_name = ?`,
	outrider.SQLite: `
		select 'main', m.name, k.id, k.on_delete not in ('RESTRICT', 'NO ACTION'), k."from",
			coalesce(k."to", (select name from pragma_table_info(k."table") where pk = k.seq + 1))
		from sqlite_master m, pragma_foreign_key_list(m.name) k where m.type = 'table' and k."table" = ? collate nocase`,
}

// read returns the keys. MariaDB opens every table of the server to find foreign keys, so in
// that dialect the result is reused within a pass, for up to a minute.
func (c *keyCatalog) read(ctx context.Context) (*tableKeys, error) {
	if k := c.cached.Load(); k != nil && c.m.Kind() == outrider.MySQL && time.Since(k.readAt) < time.Minute {
		return k, nil
	}
	m, k := c.m, &tableKeys{readAt: time.Now()}
	schema, table := sqldb.SplitName(m.Name)
	args := []any{m.Quoted}
	var err error
	switch c.m.Kind() {
	case outrider.MySQL:
		args = []any{schema, table}
		if err := c.checkTransactional(ctx); err != nil {
			return nil, err
		}
		k.hint, err = c.idIndexHint(ctx)
	case outrider.SQLite:
		args = []any{table}
		if m.IDColumn.Type == "integer" && m.IDColumn.PrimaryKey {
			err = c.db.Row(ctx, []any{&k.reusesIDs}, `select sql not like '%autoincrement%' from sqlite_master where type = 'table' and name = ? collate nocase`, table)
		}
	}
	if err == nil {
		err = c.db.Rows(ctx, func(r *sql.Rows) error { return k.scanReference(m, r) }, foreignKeyQueries[c.m.Kind()], args...)
	}
	if err != nil {
		return nil, fmt.Errorf("read the table's keys: %w", err)
	}
	c.cached.Store(k)
	return k, nil
}

func (k *tableKeys) scanReference(m *mapping.Mapping, r *sql.Rows) error {
	var key foreignKey
	var schema, table, referencing, referenced string
	if err := r.Scan(&schema, &table, &key.name, &key.cascades, &referencing, &referenced); err != nil {
		return err
	}
	key.table = m.Quote(schema) + `.` + m.Quote(table)
	i := slices.IndexFunc(k.references, func(o foreignKey) bool { return o.table == key.table && o.name == key.name })
	if i < 0 {
		i, k.references = len(k.references), append(k.references, key)
	}
	k.references[i].matches = append(k.references[i].matches, m.Qualified(referenced)+` = outrider_referencing.`+m.Quote(referencing))
	return nil
}

// idIndexHint returns a MySQL hint for an index that starts with the ID, or "" if there is none.
// It prefers the primary key, and then a unique index.
func (c *keyCatalog) idIndexHint(ctx context.Context) (hint string, err error) {
	indexes, err := sqldb.Indexes(c.db.With(ctx), c.db.Dialect, c.m.Name)
	best := -1
	for _, x := range indexes {
		if rank := sqldb.Bit(x.Primary) + sqldb.Bit(x.Unique); rank > best && strings.EqualFold(x.Key[0], c.m.ID) {
			best, hint = rank, ` force index (`+c.m.Quote(x.Name)+`)`
		}
	}
	return hint, err
}

// checkTransactional refuses a MySQL table whose storage engine cannot roll back a deletion.
func (c *keyCatalog) checkTransactional(ctx context.Context) error {
	schema, table := sqldb.SplitName(c.m.Name)
	var engine string
	err := c.db.Row(ctx, []any{&engine}, `select t.engine from information_schema.tables t join information_schema.engines e on e.engine = t.engine
		where t.table_schema = coalesce(nullif(?, ''), database()) and t.table_name = ? and e.transactions <> 'YES'`, schema, table)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return nil
	case err != nil:
		return fmt.Errorf("read the table's storage engine: %w", err)
	}
	return outrider.WithHint(fmt.Errorf("storage engine %s has no transactions", engine), "convert the table to InnoDB, or remove retention from the source")
}

// checkVisible requires SELECT on the database of an adopted MySQL table. The server hides the
// foreign keys of tables on which the user has no privilege, but still cascades into them. It
// reports a missing table as missing only to users who could read it, also through a role.
func (c *keyCatalog) checkVisible(ctx context.Context) error {
	if c.m.Kind() != outrider.MySQL || c.m.Builtin {
		return nil
	}
	missing := `outrider_privilege_check`
	if schema, _ := sqldb.SplitName(c.m.Name); schema != "" {
		missing = c.m.Quote(schema) + `.` + missing
	}
	err := c.db.Rows(ctx, nil, `select 1 from `+missing+` limit 0`)
	switch {
	case sqldb.IsMySQLError(err, sqldb.MySQLNoSuchTable):
		err = nil
	case sqldb.IsMySQLError(err, sqldb.MySQLTableDenied):
		err = outrider.WithHint(errors.New("cannot check for cascading foreign keys without SELECT on the whole database"),
			"grant SELECT and REFERENCES on the table's database")
	}
	return err
}

// protectedRows returns the rules for rows that must not be deleted. It fails if a deletion
// would change other rows, which the archive does not contain.
func (k *tableKeys) protectedRows(m *mapping.Mapping) (rules keepRules, err error) {
	for _, key := range k.references {
		if key.cascades {
			return nil, outrider.WithHint(fmt.Errorf("deleting events could delete or update rows of %s through its foreign key %s", key.table, key.name),
				"change the foreign key to ON DELETE RESTRICT, which keeps referenced events, or remove retention from the source; "+
					"MariaDB shows the rule only to users with REFERENCES on the database")
		}
		rules = append(rules, keepRule{
			where:  `exists (select 1 from ` + key.table + ` outrider_referencing where ` + strings.Join(key.matches, ` and `) + `)`,
			reason: "referenced by foreign key " + key.name + " of table " + key.table,
			reads:  key.table,
		})
	}
	// Consumers would drop a new event whose ID is derived from a reused row ID.
	if c := m.Columns[m.EventID]; k.reusesIDs && (c == nil || c == m.IDColumn || c.Nullable) {
		rules = append(rules, keepRule{
			where:  m.Quote(m.ID) + ` = (select max(` + m.Quote(m.ID) + `) from ` + m.Quoted + `)`,
			reason: "with the highest ID, which SQLite would reuse",
		})
	}
	return rules, nil
}
