package rowstore_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/store"
)

// A low fillfactor spreads the rows of these tables over several thousand blocks.
func TestFullPassReadsRandomIDsInPhysicalOrder(t *testing.T) {
	t.Parallel()
	const expired, recent = 4600, 40_000
	for name, layout := range map[string]struct{ before, after string }{
		"plain": {before: `alter table aging set (fillfactor = 10)`},
		"partitioned": {before: `alter table aging rename to model;
			create table aging (like model including all) partition by hash (id);
			create table even partition of aging for values with (modulus 2, remainder 0) with (fillfactor = 10);
			create table odd partition of aging for values with (modulus 2, remainder 1) with (fillfactor = 20)`},
		"inherited": {after: `create table child (primary key (id)) inherits (aging) with (fillfactor = 10);
			insert into child select * from only aging;
			truncate only aging`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := agingLayouts["UUIDs"].create(t, migrated(t, connectTo(t, testdb.EnvPostgres, testdb.New(t, testdb.EnvPostgres))))
			a.exec(t, layout.before)
			a.insert(expired-100, "PUBLISHED", 10, 1)
			a.insert(5, "FAILED", 10, 1)
			a.insert(recent, "PUBLISHED", 1, 1)
			a.insert(100, "PUBLISHED", 10, 1) // in the last blocks
			a.exec(t, layout.after)
			a.exec(t, `alter table aging add body text default 'personal'`)
			a.table.Payload = "body"

			c := a.cleaner(t, a.table)
			rows, needed, pages := listTransientPass(t, c)
			if distinct := len(slices.Compact(slices.Sorted(slices.Values(rows)))); len(rows) != expired || distinct != expired || needed != 5 {
				t.Errorf("listed %d rows, of which %d differ, and %d needed ones; want %d and 5", len(rows), distinct, needed, expired)
			}
			if pages > 15 {
				t.Errorf("the pass had %d pages; in ID order, it has 23", pages)
			}

			resumed := afterWeek
			resumed.After = fmt.Sprintf("row:%x", "00000000-0000-4000-8000-000000000001")
			page, err := c.Segments(t.Context(), resumed)
			if err != nil || page.Transient {
				t.Errorf("a checkpoint was not continued in ID order: next %q, error %v", page.Next, err)
			}

			c.run(store.SegmentParams{Periods: afterWeek.Periods, Payloads: true}, expired)
			a.expectColumn(t, `select count(body) from aging`, fmt.Sprint(recent+5))

			c.run(afterWeek, expired)
			a.expectColumn(t, `select count(*) from aging`, fmt.Sprint(recent+5))
		})
	}
}

// listTransientPass lists the rows that are a week old, and checks that each page is transient, limited and in ID order.
func listTransientPass(t *testing.T, r store.SQLStore) (rows []string, needed int64, pages int) {
	t.Helper()
	for p := afterWeek; pages == 0 || p.After != ""; pages++ {
		page, err := r.Segments(t.Context(), p)
		noError(t, err)
		var listed []string
		for _, s := range page.Segments {
			listed = append(listed, s.Rows...)
		}
		if !page.Transient || len(listed) > 2000 || !slices.IsSorted(listed) {
			t.Errorf("page %d has %d rows; transient: %v, in ID order: %v", pages, len(listed), page.Transient, slices.IsSorted(listed))
		}
		rows = append(rows, listed...)
		needed += page.Needed
		p.After = page.Next
	}
	return rows, needed, pages
}
