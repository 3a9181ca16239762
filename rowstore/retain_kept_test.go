package rowstore_test

import (
	"regexp"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestRunReportsWhyItKeepsRows(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		db.migrateOps(t)
		db.exec(t, `insert into kept (id, status, hold) values (1, 'PUBLISHED', null), (2, 'PUBLISHED', null), (3, 'FAILED', null),
			(4, 'PUBLISHED', 1), (5, 'PUBLISHED', null)`)
		db.exec(t, `create table receipts (id bigint, foreign key (id) references kept (id))`)
		db.exec(t, `insert into receipts values (1), (2), (3)`)
		c := db.newCleaner(t, keptTable(), nil)
		run, err := c.RunOnce(t.Context(), ops.RunOptions{})
		noError(t, err)
		stored, err := c.History(t.Context(), 1)
		noError(t, err)
		want := regexp.MustCompile(`^1 excluded by column hold; 2 referenced by foreign key \w+ of table .*receipts.$`)
		for _, r := range append(stored, run) {
			if !want.MatchString(r.Kept) || r.Deleted != 1 || r.Needed != 4 || r.Error != "" {
				t.Errorf("the run is %+v", r)
			}
		}
	})
}
