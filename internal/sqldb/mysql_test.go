package sqldb

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// onMySQLServers runs a test on MySQL and MariaDB, each with a single session.
func onMySQLServers(t *testing.T, test func(*testing.T, *DB)) {
	t.Helper()
	for name, create := range map[string]func(testing.TB) string{"MySQL": testdb.MySQL, "MariaDB": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pool, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, create(t)))
			if err != nil {
				t.Fatal(err)
			}
			defer pool.Close()
			pool.SetMaxOpenConns(1)
			test(t, New(pool, outrider.MySQL, Options{}))
		})
	}
}

func createTable(t *testing.T, db *DB, name, definition string) {
	t.Helper()
	if _, err := db.Pool.ExecContext(t.Context(), "create table "+name+" "+definition); err != nil {
		t.Fatal(err)
	}
}

func uniqueColumns(t *testing.T, db *DB, table string) string {
	t.Helper()
	columns, err := db.Columns(t.Context(), table)
	if err != nil || len(columns) == 0 {
		t.Fatalf("table %s has %d columns: %v", table, len(columns), err)
	}
	var names []string
	for _, c := range columns {
		if c.Unique {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, " ")
}

func TestMySQLUniqueColumns(t *testing.T) {
	t.Parallel()
	onMySQLServers(t, func(t *testing.T, db *DB) {
		var schema string
		if err := db.Row(t.Context(), []any{&schema}, "select database()"); err != nil {
			t.Fatal(err)
		}
		tables := map[string]struct{ definition, want string }{
			"plain":       {"(a int, b int, key (a))", ""},
			"single":      {"(a int primary key, B int, c int, unique (b))", "a B"},
			"repeated":    {"(a int primary key, b int, unique (a), key (a))", "a"},
			"composite":   {"(a int, b int, c int, primary key (a, b), unique (c, a), unique (b))", "b"},
			"partitioned": {"(a int, b int, c int, primary key (a, b), key (c)) partition by hash (b) partitions 2", "a b"},
			// Only MySQL has functional indexes. Their column name is NULL.
			"functional": {"(a int unique, b int /*!80013 , unique ((b + 1)), unique (b, (a + 1)) */)", "a"},
		}
		for name, table := range tables {
			createTable(t, db, name, table.definition)
		}
		for name, table := range tables {
			for _, name := range []string{name, schema + "." + name} {
				if got := uniqueColumns(t, db, name); got != table.want {
					t.Errorf("the unique columns of %s are %q, want %q", name, got, table.want)
				}
			}
		}
	})
}

// rowsRead returns the session's count of rows, which includes those of the catalog.
func rowsRead(t *testing.T, db *DB) (total int) {
	t.Helper()
	err := db.Rows(t.Context(), func(r *sql.Rows) error {
		var n int
		err := r.Scan(new(string), &n)
		total += n
		return err
	}, "show session status like 'Handler_read%next'")
	if err != nil {
		t.Fatal(err)
	}
	return total
}

func TestMySQLColumnsReadFewCatalogRows(t *testing.T) {
	t.Parallel()
	onMySQLServers(t, func(t *testing.T, db *DB) {
		definition := "id int primary key"
		for i := range 20 {
			definition += fmt.Sprintf(", c%d int unique", i)
		}
		createTable(t, db, "outbox", "("+definition+")")
		const otherTables, indexesEach = 10, 60
		for i := range otherTables {
			createTable(t, db, fmt.Sprint("other", i), "(a int"+strings.Repeat(", unique (a)", indexesEach)+")")
		}
		// The first call also loads the definitions of the catalog's views.
		uniqueColumns(t, db, "outbox")
		// MySQL decides from the statistics of the whole server whether it materializes a subquery or repeats it.
		for _, setting := range []string{"default", "materialization=off"} {
			if _, err := db.Pool.ExecContext(t.Context(), "set session optimizer_switch = ?", setting); err != nil {
				t.Fatal(err)
			}
			before := rowsRead(t, db)
			uniqueColumns(t, db, "outbox")
			if n := rowsRead(t, db) - before; n < 21 || n >= otherTables*indexesEach {
				t.Errorf("%s: the server has read %d rows for 21 columns; want one or more each, but fewer than the other tables have indexes", setting, n)
			}
		}
	})
}
