package service_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/service"
)

// The previous release of an application must be able to start after the new one has run.
func TestStartupKeepsARollbackPossible(t *testing.T) {
	t.Parallel()
	dsn := testdb.MySQL(t)
	db := connect(t, "mysql", testdb.MySQLDriverDSN(t, dsn))
	want := map[migrate.Set]int{migrate.Stream: 2, migrate.Tasks: 1}
	for set := range want {
		_, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL, Set: set, To: 1})
		check(t, err)
	}
	// The second destination causes a conversion.
	open(t, service.Config{Database: dsn, Tasks: anyTasks, Destinations: []service.Destination{{Name: "a", Func: ignoreEvent}, {Name: "b", Func: ignoreEvent}}})
	for set, version := range want {
		state, err := migrate.Versions(t.Context(), db, migrate.Options{Dialect: outrider.MySQL, Set: set})
		if check(t, err); state.Version != version {
			t.Errorf("set %s is at version %d, want %d", set, state.Version, version)
		}
	}
}
