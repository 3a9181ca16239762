package cli

import (
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// emptyDatabases create a database of each kind, and return its DSN.
var emptyDatabases = map[string]func(testing.TB) string{
	"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB, "sqlite": emptySQLite,
}

// onKinds runs a parallel subtest for each kind of database.
func onKinds(t *testing.T, kinds []string, test func(t *testing.T, kind string)) {
	t.Helper()
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, kind)
		})
	}
}
