package testdb

import (
	"fmt"
	"testing"
)

// Each test gets a database of its own, and it is gone afterwards even with an open transaction left
// in it, whose lock DROP would wait for.
func TestMySQLDropsWhatIsLeftBehind(t *testing.T) {
	for key, database := range map[string]func(testing.TB) string{EnvMySQL: MySQL, EnvMariaDB: MariaDB} {
		t.Run(key, func(t *testing.T) {
			server, err := openMySQL(lookup(t, key))
			if err != nil {
				t.Fatal(err)
			}
			defer server.Close()
			var names []string
			for i := range 2 {
				t.Run(fmt.Sprint("Database ", i), func(t *testing.T) {
					dsn := database(t)
					names = append(names, DatabaseName(t, dsn))
					db, err := openMySQL(dsn)
					if err != nil {
						t.Fatal(err)
					}
					left, err := db.Conn(t.Context())
					if err != nil {
						t.Fatal(err)
					}
					for _, statement := range []string{"CREATE TABLE used (text text)", "BEGIN", "INSERT INTO used VALUES ('\U0001F6EB')"} {
						if _, err := left.ExecContext(t.Context(), statement); err != nil {
							t.Fatalf("%s: %v", statement, err)
						}
					}
				})
			}
			if len(names) != 2 || names[0] == names[1] {
				t.Fatalf("want two databases of different names, got %q", names)
			}
			var left int
			err = server.QueryRowContext(t.Context(), "SELECT count(*) FROM information_schema.schemata WHERE schema_name IN (?, ?)", names[0], names[1]).Scan(&left)
			if err != nil || left != 0 {
				t.Errorf("%q: %d left, error %v", names, left, err)
			}
		})
	}
}
