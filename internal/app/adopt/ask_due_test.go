package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// delayedJobs has finished rows with one due time. Of its pending rows, 11 has the same, 12 is due, and 13 is delayed.
func delayedJobs(t *testing.T, kind, column, due string) *Report {
	t.Helper()
	rows := []string{"(10, 'running', 1, '2020-01-01 00:00:00')", "(11, 'pending', 0, '" + due + "')", "(12, 'pending', 0, '2020-01-01 00:00:00')",
		"(13, 'pending', 0, '" + time.Now().AddDate(1, 0, 0).Format(time.DateTime) + "')"}
	for id := range 6 {
		rows = append(rows, fmt.Sprintf("(%d, 'done', 1, '%s')", id, due))
	}
	timestamp := map[string]string{"postgres": "timestamptz", "mysql": "datetime", "sqlite": "datetime"}[kind]
	return lookAtJobs(t, kind, "create table t (id int primary key, payload text, status varchar(20), attempts int, locked_at "+timestamp+", "+column+" "+timestamp+" not null);\n"+
		"insert into t (id, status, attempts, "+column+") values "+strings.Join(rows, ", "))
}

func TestPlaceholderIsNoDueTime(t *testing.T) {
	t.Parallel()
	for _, x := range testkit.Variants(t, "postgres run_after 9999-01-01", "mysql run_after 9999-12-31", "sqlite run_after 3000-01-01", "postgres run_at infinity") {
		words := strings.Fields(x)
		r := delayedJobs(t, words[0], words[1], words[2])
		q := questionFor(r, "where")
		if r.Table.AvailableAt+r.Table.NextAttempt != "" || !strings.Contains(strings.Join(q.Evidence, "\n"), "6 of 6 finished rows") {
			t.Fatalf("%s: want a question with the count:\n%s", x, mappingText(r))
		}
		if err := r.Answer("where", q.Default); err != nil {
			t.Fatal(err)
		}
		ids, err := r.table.DB.Strings("select id from t where status = 'pending' and " + r.Table.Where + " order by id")
		if err != nil || !slices.Equal(ids, []string{"11", "12"}) || r.Table.AvailableAt+r.Table.NextAttempt != "" || r.asks("available_at") || r.asks("expires_at") {
			t.Fatalf("%s: the default selects %v, %v:\n%s", x, ids, err, mappingText(r))
		}
		where := r.Table.Where
		for _, answer := range [][2]string{{"where", None}, {"available_at", words[1]}} {
			if err := r.Answer(answer[0], answer[1]); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.ContainsFunc(r.Finding, func(f Finding) bool { return f.Name == "due-never" && strings.HasSuffix(f.Fix, yamlValue(where)) }) {
			t.Errorf("%s: no finding advises %s: %+v", x, where, r.Finding)
		}
	}
}

func TestDueTimeAfterTheEndIsAsked(t *testing.T) {
	t.Parallel()
	r := delayedJobs(t, "sqlite", "run_after", time.Now().AddDate(0, 1, 0).Format(time.DateTime))
	if q := questionFor(r, "available_at"); r.Table.AvailableAt != "" || len(q.Evidence) != 1 || !strings.HasPrefix(q.Evidence[0], "6 of 6 finished rows") {
		t.Errorf("want a question with the count:\n%s", mappingText(r))
	}
	if r = delayedJobs(t, "sqlite", "run_after", "2020-01-01"); r.Table.AvailableAt != "run_after" {
		t.Errorf("want run_after without a question:\n%s", mappingText(r))
	}
}
