package migrate

import (
	"crypto/md5"
	"database/sql"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Different releases must take the same lock, also on a server without md5().
func TestMySQLLockNameIsStable(t *testing.T) {
	for name, server := range map[string]func(testing.TB) string{"mysql": testdb.MySQL, "mariadb": testdb.MariaDB} {
		t.Run(name, func(t *testing.T) {
			dsn := server(t)
			db, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, dsn))
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			conn, err := db.Conn(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			lock := fmt.Sprintf("'outrider %x'", md5.Sum([]byte(testdb.DatabaseName(t, dsn))))
			if name == "mariadb" { // it can still evaluate the first release's expression
				lock = "concat('outrider ', md5(coalesce(database(), '')))"
			}
			wantFree := func(want bool) {
				var free bool
				if err := db.QueryRow("select is_free_lock(" + lock + ")").Scan(&free); err != nil || free != want {
					t.Errorf("is_free_lock = %v, %v; want %v", free, err, want)
				}
			}
			unlock, err := mysql{}.lock(t.Context(), conn)
			if err != nil {
				t.Fatal(err)
			}
			wantFree(false)
			unlock()
			wantFree(true)
		})
	}
}
