package testdb

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// mysqlCatalog describes everything in a database except its tables and views.
const mysqlCatalog = `SELECT concat_ws('/',
	(SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = database()),
	(SELECT sum(crc32(concat(routine_name, routine_definition))) FROM information_schema.routines WHERE routine_schema = database()),
	(SELECT count(*) FROM information_schema.events WHERE event_schema = database()),
	(SELECT count(*) FROM mysql.db WHERE db = database()),
	(SELECT count(*) FROM mysql.tables_priv WHERE db = database())),
	(SELECT count(*) FROM information_schema.triggers WHERE event_object_schema = database())`

var autoIncrement = regexp.MustCompile(` AUTO_INCREMENT=\d+`)

type mysqlSnapshot struct {
	database
	catalog string
	tables  map[string]mysqlTable // by quoted name, including views
}

type mysqlTable struct {
	view       bool
	definition string
	insert     string // restores the rows, with values as its arguments
	values     []any
}

func quoteMySQL(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func snapshotMySQL(t testing.TB, db database) *mysqlSnapshot {
	t.Helper()
	conn, err := openMySQL(db.dsn)
	check(t, err)
	defer conn.Close()
	list := func(query string) []mysqlRow {
		rows, err := mysqlRows(t.Context(), conn, query)
		check(t, err)
		return rows
	}
	s := &mysqlSnapshot{database: db, catalog: list(mysqlCatalog)[0][0].String, tables: map[string]mysqlTable{}}
	for _, entry := range list("SHOW FULL TABLES") {
		name := quoteMySQL(entry[0].String)
		table := mysqlTable{view: entry[1].String == "VIEW", definition: list("SHOW CREATE TABLE " + name)[0][1].String}
		if !table.view && len(list("SELECT 1 FROM "+name+" LIMIT 1")) > 0 {
			var columns, tuples []string
			for _, column := range list("SHOW COLUMNS FROM " + name + " WHERE Extra NOT LIKE '% GENERATED%'") {
				columns = append(columns, quoteMySQL(column[0].String))
			}
			for _, row := range list("SELECT " + strings.Join(columns, ", ") + " FROM " + name) {
				tuples = append(tuples, "(?"+strings.Repeat(", ?", len(row)-1)+")")
				for _, value := range row {
					table.values = append(table.values, value)
				}
			}
			table.insert = fmt.Sprintf("INSERT INTO %s (%s) VALUES %s", name, strings.Join(columns, ", "), strings.Join(tuples, ", "))
		}
		s.tables[name] = table
	}
	return s
}

func (s *mysqlSnapshot) restore(ctx context.Context) error {
	conn, err := openMySQL(s.server) // sequential statements use one connection
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := endMySQLSessions(ctx, conn, s.name); err != nil {
		return err
	}
	for _, statement := range []string{"USE " + s.name, "SET foreign_key_checks = 0"} {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	if err := s.restoreCatalog(ctx, conn); err != nil {
		return err
	}
	for name, table := range s.tables {
		if err := table.restore(ctx, conn, name); err != nil {
			return err
		}
	}
	return nil
}

// restoreCatalog drops the added tables. It fails if there are triggers, because restoring the rows would fire them.
func (s *mysqlSnapshot) restoreCatalog(ctx context.Context, conn *sql.DB) error {
	entries, err := mysqlRows(ctx, conn, "SHOW FULL TABLES")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name, kind := quoteMySQL(entry[0].String), strings.TrimPrefix(entry[1].String, "BASE ")
		if _, ok := s.tables[name]; !ok {
			if _, err := conn.ExecContext(ctx, "DROP "+kind+" "+name); err != nil {
				return err
			}
		}
	}
	var catalog string
	var triggers int
	if err := conn.QueryRowContext(ctx, mysqlCatalog).Scan(&catalog, &triggers); err != nil {
		return err
	}
	if catalog != s.catalog || triggers > 0 {
		return errCatalogChanged
	}
	return nil
}

func (m mysqlTable) restore(ctx context.Context, conn *sql.DB, name string) error {
	shown, err := mysqlRows(ctx, conn, "SHOW CREATE TABLE "+name)
	if err != nil {
		return err
	}
	definition := shown[0][1].String
	if autoIncrement.ReplaceAllString(definition, "") != autoIncrement.ReplaceAllString(m.definition, "") {
		return errCatalogChanged
	}
	if m.view {
		return nil
	}
	statements := []string{"DELETE FROM " + name}
	if definition != m.definition {
		statements = []string{"TRUNCATE " + name} // slower, but resets the counter
		if counter := autoIncrement.FindString(m.definition); counter != "" {
			statements = append(statements, "ALTER TABLE "+name+counter)
		}
	}
	for _, statement := range statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	if m.insert != "" {
		_, err = conn.ExecContext(ctx, m.insert, m.values...)
	}
	return err
}
