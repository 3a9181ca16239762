package service_test

import (
	"maps"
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
	for _, set := range []migrate.Set{migrate.Stream, migrate.Tasks, migrate.Ops} {
		_, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.MySQL, Set: set, To: 1})
		check(t, err)
	}
	want := map[migrate.Set]int{migrate.Stream: 4, migrate.Positions: 4, migrate.Tasks: 5, migrate.Ops: 7}
	for start := range 2 { // the second destination causes a conversion at the first start
		open(t, service.Config{Database: dsn, Tasks: anyTasks, Destinations: []service.Destination{{Name: "a", Func: ignoreEvent}, {Name: "b", Func: ignoreEvent}}})
		got := map[migrate.Set]int{}
		for set := range want {
			state, err := migrate.Versions(t.Context(), db, migrate.Options{Dialect: outrider.MySQL, Set: set})
			check(t, err)
			got[set] = state.Version
		}
		if !maps.Equal(got, want) {
			t.Errorf("after start %d, the versions are %v, want %v", start+1, got, want)
		}
	}
}
