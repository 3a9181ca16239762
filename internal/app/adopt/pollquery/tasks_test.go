package pollquery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
)

func TestSchedulerQueries(t *testing.T) {
	t.Parallel()
	db, table := openTable(t, `create table outbox (id text primary key, payload text, status text, attempts integer, lim integer, rank integer, parent text,
		run_at timestamp, locked_at timestamp, created_at timestamp default current_timestamp);
		insert into outbox (id, status, attempts) values ('a', 'DONE', 1), ('b', 'PENDING', 0), ('c', 'RUNNING', 1), ('d', 'FAILED', 5)`)
	guess, err := adopt.Infer(t.Context(), db, outrider.SQLite, "outbox", adopt.Facts{Tasks: true})
	if err != nil {
		t.Fatal(err)
	}
	const parentDone = `exists (select 1 from outbox p where p.id = "outbox".parent and p.status = 'DONE')`
	for rest, want := range map[string]string{
		"and attempts < lim":                                     "max_attempts=lim",
		"and lim >= attempts":                                    "max_retries=lim",
		"and (lim is null or attempts < lim)":                    "max_attempts=lim",
		"and coalesce(attempts, 0) < coalesce(lim, 3)":           "max_attempts=lim worker=3",
		"and (parent is null or attempts < lim)":                 "where=parent is null or attempts < lim",
		"order by rank desc, created_at":                         "claim_order=[rank desc] order=[created_at]",
		"order by rank DESC NULLS LAST, run_at, id":              "claim_order=[rank desc nulls last run_at] order=[id]",
		"order by run_at, created_at":                            "order=[created_at]",
		"order by id":                                            "claim_order=[id]",
		"order by created_at, id":                                "claim_order=[created_at] order=[id]",
		"order by created_at desc":                               "claim_order=[created_at desc]",
		"order by case rank when 1 then 0 else 1 end":            "query-order",
		"and pg_try_advisory_xact_lock(rank)":                    "query-lock",
		"and get_lock(id, 0) = 1":                                "query-lock",
		"and " + strings.Replace(parentDone, `"outbox"`, "j", 1): "where=" + parentDone + " query-other-rows",
	} {
		q, err := parse("select * from outbox j where status = 'PENDING' "+rest, table)
		if err != nil {
			t.Errorf("%s: %v", rest, err)
			continue
		}
		if got := describeFacts(q.Facts(guess)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", rest, got, want)
		}
	}
}

func describeFacts(f adopt.Facts) string {
	var parts []string
	for _, x := range []struct {
		key   string
		value any
	}{{"max_attempts", f.Table.MaxAttempts}, {"max_retries", f.Table.MaxRetries}, {"worker", f.MaxAttempts}, {"claim_order", f.Table.ClaimOrder}, {"order", f.Table.Order}, {"where", f.Table.Where}} {
		if value := fmt.Sprint(x.value); value != "" && value != "0" && value != "[]" {
			parts = append(parts, x.key+"="+value)
		}
	}
	for _, finding := range f.Findings {
		parts = append(parts, finding.Name)
	}
	return strings.Join(parts, " ")
}
