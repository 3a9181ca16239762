package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestLikelyLimitNeedsEvidence(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	const sent, waiting = "'2024-01-01',", "null,"
	for _, c := range []struct {
		name, oldest, older, newest string
		likely                      bool
	}{
		{"abandoned at the limit", waiting + "5,'CREATED'", sent + "2,'CREATED'", waiting + "0,'CREATED'", true},
		{"still retried", sent + "0,'CREATED'", sent + "2,'CREATED'", waiting + "5,'CREATED'", false},
		{"sent beyond the limit", waiting + "5,'CREATED'", sent + "7,'CREATED'", waiting + "0,'CREATED'", false},
		{"abandoned below the limit", waiting + "5,'CREATED'", waiting + "1,'CREATED'", waiting + "0,'CREATED'", false},
		{"another column explains it", waiting + "5,'COMPENSATED'", sent + "2,'CREATED'", waiting + "0,'CREATED'", false},
	} {
		rows := slices.Concat([]string{c.oldest, c.older}, slices.Repeat([]string{sent + "0,'CREATED'"}, 6), []string{c.newest})
		for i, row := range rows {
			rows[i] = fmt.Sprintf("(%d,'k%[1]d','{}',%s)", i+1, row)
		}
		r := inferScript(t, db, dialect, "create table t (id int primary key, aggregate_id text, payload text, sent_at timestamp, retry_count int, saga text); "+
			"insert into t values "+strings.Join(rows, ", "))
		likely := slices.ContainsFunc(r.Questions(), func(q Question) bool { return q.Likely && strings.Contains(q.Default, "retry_count < 5") })
		if text := mappingText(r); likely != c.likely || !strings.Contains(text, "retry_count < 5") {
			t.Errorf("%s: want the limit as a choice, with likely = %v:\n%s", c.name, c.likely, text)
		}
	}
}
