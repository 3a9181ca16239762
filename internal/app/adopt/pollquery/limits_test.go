package pollquery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const pollStart = "select * from outbox where "

func conjunction(n int) string {
	conditions := make([]string, n)
	for i := range conditions {
		conditions[i] = fmt.Sprint("priority <> ", i)
	}
	return pollStart + strings.Join(conditions, " and ")
}

func nested(depth int) string {
	return pollStart + strings.Repeat("(", depth) + "status = 'NEW'" + strings.Repeat(")", depth)
}

// doubling returns WITH queries of which each reads the previous one twice.
func doubling(n int) string {
	sql := "with q0 as (select * from outbox)"
	for i := range n {
		sql += fmt.Sprintf(", q%d as (select * from q%d a, q%[2]d b)", i+1, i)
	}
	return fmt.Sprint(sql, " select * from q", n)
}

func TestLimits(t *testing.T) {
	t.Parallel()
	_, table := openTable(t, statusTable)
	for _, x := range [][2]string{
		{nested(maxDepth), ""}, {nested(maxDepth + 1), "32 levels"}, {conjunction(1000), ""}, {conjunction(2000), "5000 names"},
		{conjunction(10000), "65536 bytes"}, {doubling(3), ""}, {doubling(60), "32 subqueries"},
	} {
		if _, err := parse(x[0], table); (err == nil) != (x[1] == "") || !strings.Contains(fmt.Sprint(err), x[1]) {
			t.Errorf("%.80s: got %v, want %q", x[0], err, x[1])
		}
	}
}

// Allocations measure the work without a clock.
func TestWorkIsProportionalToLength(t *testing.T) {
	_, table := openTable(t, statusTable)
	guess := &adopt.Report{}
	for _, statement := range []func(n int) string{
		conjunction,
		func(n int) string { return pollStart + strings.Repeat("a.", n) + "b" },
		func(n int) string {
			return "select " + strings.Repeat("*, ", n) + "id from outbox order by " + strings.Repeat("1, ", n) + "1"
		},
	} {
		work := func(n int) float64 {
			sql := statement(n)
			return testing.AllocsPerRun(1, func() {
				q, err := parse(sql, table)
				if err != nil {
					t.Fatal(err)
				}
				q.Facts(guess)
			})
		}
		if small, large := work(100), work(1000); large > 20*small {
			t.Errorf("%s: %.0f allocations, and %.0f for ten times the length", statement(2), small, large)
		}
	}
}

func FuzzParse(f *testing.F) {
	db, table := openTable(f, statusTable)
	guess, err := adopt.Infer(f.Context(), db, outrider.SQLite, "outbox", adopt.Facts{})
	if err != nil {
		f.Fatal(err)
	}
	for _, sql := range append([]string{nested(maxDepth), conjunction(20), doubling(4), pollStart + strings.Repeat("${", 100)}, statementForms...) {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		testkit.LimitCost(t)
		Normalize(sql, table)
		q, err := parse(sql, table)
		if err != nil {
			return
		}
		q.LooksLikePoll()
		q.Placeholders()
		if where := q.Facts(guess).Table.Where; len(where) > 100+20*len(sql) {
			t.Errorf("a statement of %d bytes yields a condition of %d", len(sql), len(where))
		}
	})
}
