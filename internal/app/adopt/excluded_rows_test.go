package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// exclusionsOf returns a question, and for each choice the number of rows that it excludes.
func exclusionsOf(t *testing.T, r *Report, key string) (Question, string) {
	t.Helper()
	i := slices.IndexFunc(r.questions, func(q Question) bool { return q.Key == key })
	if i < 0 {
		t.Fatalf("no question for %s:\n%s", key, mappingText(r))
	}
	var counts []string
	for _, c := range r.questions[i].Choices {
		if c.Excludes == nil {
			t.Fatalf("choice %s has no count", c.Answer)
		}
		counts = append(counts, fmt.Sprintf("%s: %d", strings.NewReplacer(`"`, "", `\`, "", "`", "").Replace(c.Answer), *c.Excludes))
	}
	return r.questions[i], strings.Join(counts, ", ")
}

func TestChoicesCountExcludedRows(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
		db, dialect := open(t, kind)
		// create returns the report for eight sent rows, followed by others.
		create := func(columns, sent string, others ...string) *Report {
			rows := append(slices.Repeat([]string{sent}, 8), others...)
			for i, row := range rows {
				rows[i] = fmt.Sprintf("(%d, 'k%[1]d', '{}', %s)", i+1, row)
			}
			return inferScript(t, db, dialect, "create table t (id int primary key, aggregate_id text, payload text, "+columns+"); insert into t values "+strings.Join(rows, ", "))
		}

		const retries = "status varchar(20), attempts int, next_retry_at timestamp null"
		r := create(retries, "'SENT', 0, null", "'FAILED', 4, '2037-01-01 00:00:00'", "'PENDING', 0, null")
		if _, counts := exclusionsOf(t, r, "status.pending"); counts != "PENDING: 1, [PENDING, FAILED]: 0" {
			t.Errorf("%s: status.pending: %s", kind, counts)
		}
		if q, counts := exclusionsOf(t, r, "where"); q.Default != "" || counts != "attempts < 4: 1, attempts < 5: 0, (none): 0" {
			t.Errorf("%s: with a planned retry, the default is %s among %s", kind, q.Default, counts)
		}
		r = create(retries, "'SENT', 0, null", "'PENDING', 4, '2020-01-01 00:00:00'", "'PENDING', 4, '2037-01-01 00:00:00'", "'SENT', 0, null")
		if q, counts := exclusionsOf(t, r, "where"); q.Default != "" || !strings.HasPrefix(counts, "attempts < 4: 2") {
			t.Errorf("%s: with an abandoned row and a planned retry, the default is %s among %s", kind, q.Default, counts)
		}

		r = create("sent_at timestamp null, valid_until timestamp null", "'2026-01-01 00:00:00', null", "null, '2020-01-01 00:00:00'", "null, '2037-01-01 00:00:00'")
		if _, counts := exclusionsOf(t, r, "expires_at"); counts != "valid_until: 1, (none): 0" {
			t.Errorf("%s: expires_at: %s", kind, counts)
		}

		for _, c := range []struct{ column, unset, set, want string }{
			{"errored int", "0", "1", "errored = 0: 2, errored = 1: 1"},
			{"errored smallint", "null", "1", "(errored IS NULL OR errored <> 1): 2, errored = 1: 1"},
			{"errored char(1)", "'0'", "'1'", "errored = '0': 2, errored = '1': 1"},
			{"retry_exhausted int", "0", "1", "retry_exhausted = 0: 2, retry_exhausted = 1: 1"},
		} {
			r := create("sent_at timestamp null, "+c.column, "'2026-01-01 00:00:00', "+c.unset, "null, "+c.set, "null, "+c.set, "null, "+c.unset)
			if q, counts := exclusionsOf(t, r, "where"); q.Default == None || counts != c.want+", (none): 0" {
				t.Errorf("%s: %s: the default is %s among %s", kind, c.column, q.Default, counts)
			}
		}
	}
}
