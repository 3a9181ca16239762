package rowstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

func TestOutsideWhereDecidesRetention(t *testing.T) {
	for name, x := range map[string]struct{ answer, alsoWhere, left string }{
		"keep":                           {"keep", "", "2 3"},
		"delete":                         {"delete", "", ""},
		"keep, with a term on the state": {"keep", " and sent is not null", "2 3"},
	} {
		t.Run(name, func(t *testing.T) {
			onEach(t, keptDDL, func(t *testing.T, db *database) {
				table := db.sharedTable(t)
				table.OutsideWhere, table.Where = x.answer, table.Where+x.alsoWhere
				_, err := db.newCleaner(t, table, nil).RunOnce(t.Context(), ops.RunOptions{})
				noError(t, err)
				db.expectColumn(t, `select id from kept order by id`, x.left)
			})
		})
	}
}

func TestErasureKeepsPayloadsOutsideWhere(t *testing.T) {
	onEach(t, keptDDL, func(t *testing.T, db *database) {
		c := db.cleaner(t, db.sharedTable(t))
		page, err := c.Segments(t.Context(), eraseAfterWeek)
		noError(t, err)
		if page.Undecided == nil || len(page.Segments) != 1 {
			t.Fatalf("the page is %+v", page)
		}
		noError(t, c.ErasePayloads(t.Context(), page.Segments[0], nil))
		db.expectColumn(t, `select payload from kept where payload is not null`, "billing")
	})
}

func TestCleanKeepsTasksOutsideWhere(t *testing.T) {
	t.Parallel()
	db := onSQLite(t)
	db.exec(t, keptDDL+`; alter table kept add tries integer; alter table kept add since bigint`)
	table := db.sharedTable(t)
	table.Attempts, table.ClaimedAt = "tries", "since"
	db.exec(t, `update kept set sent = created`)
	tasks, err := db.open(t, table).(*rowstore.Store).Tasks(t.Context(), "main", 0)
	noError(t, err)
	_, err = tasks.Clean(t.Context(), retentionWeek)
	noError(t, err)
	if _, err = tasks.Clean(t.Context(), retentionWeek); !strings.Contains(fmt.Sprint(err), "outside_where") {
		t.Errorf("got %v, want the key to set", err)
	}
	db.expectColumn(t, `select id from kept order by id`, "2 3")
}
