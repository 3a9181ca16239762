package migrate

import (
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestEachMigrationRecordsWhetherItBlocksInserts(t *testing.T) {
	t.Parallel()
	wholeTable := regexp.MustCompile(`(?m)^(create (unique )?index (if not exists )?\w+ on|update) outbox_(events|tasks)\b|^alter table outbox_(events|tasks) add (unique )?index`)
	for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL, outrider.SQLite} {
		for set := range sets {
			m, err := newMigrator(Options{Dialect: dialect, Set: set})
			if err != nil {
				continue // the dialect lacks this set
			}
			for _, f := range m.files[1:] {
				if blocks, recorded := blocksInserts[set][f.name]; !recorded || wholeTable.MatchString(f.up) && !blocks {
					t.Errorf("blocksInserts lacks the migration %s of the set %s on %s", f.name, set, dialect)
				}
			}
		}
	}
}
