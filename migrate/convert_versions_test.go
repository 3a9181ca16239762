package migrate_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

func TestConversionStopsAtVersionsThatRunningRelaysAccept(t *testing.T) {
	t.Parallel()
	positions := migrate.Options{Dialect: outrider.MySQL, Set: migrate.Positions}
	for stream, versions := range map[int][]int{3: {3, 4}, 4: {4}} {
		db := openMySQL(t, testdb.MySQL(t))
		mustUp(t, db, migrate.Options{Dialect: outrider.MySQL, To: stream})
		for _, want := range versions {
			mustUp(t, db, positions)
			if got, err := migrate.Versions(t.Context(), db, positions); err != nil || got.Version != want {
				t.Errorf("with stream at version %d, positions is at %d, want %d: %v", stream, got.Version, want, err)
			}
		}
	}
}
