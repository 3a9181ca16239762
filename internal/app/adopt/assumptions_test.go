package adopt

import (
	"slices"
	"strings"
	"testing"
)

func assumedText(r *Report, key string) string {
	if i := slices.IndexFunc(r.Assumptions, func(a Assumption) bool { return a.Key == key }); i >= 0 {
		return r.Assumptions[i].Text
	}
	return ""
}

func TestNoDeliveredRowSuggestsDeletion(t *testing.T) {
	t.Parallel()
	const status = "status text check (status in ('PENDING', 'SENT'))"
	for _, x := range []struct {
		marker, values string
		asked, assumed bool
	}{
		{status, strings.Repeat("'PENDING' ", 6), true, false},
		{status, "'PENDING'", false, true},
		{status, "'SENT' " + strings.Repeat("'PENDING' ", 6), false, false},
		{"sent_at timestamp", "null", false, true},
		{"sent_at timestamp", "current_timestamp null", false, false},
	} {
		db, dialect := open(t, "sqlite")
		script := "create table t (id integer primary key, payload text, " + x.marker + ")"
		for value := range strings.FieldsSeq(x.values) {
			script += "; insert into t values (null, '{}', " + value + ")"
		}
		r := inferScript(t, db, dialect, script)
		if r.asks("status.published") != x.asked || (assumedText(r, "delivered") != "") != x.assumed {
			t.Errorf("%+v: questions %+v, assumptions %+v", x, r.Questions(), r.Assumptions)
		}
	}
}

func TestAssumedOrderCoversMissingKey(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	r := inferScript(t, db, dialect, "create table t (id integer primary key, order_id integer, payload text, created_at timestamp, sent_at timestamp)")
	if text := assumedText(r, "order"); !strings.Contains(text, "order of id; with key: (none), rows are read in the order of created_at") {
		t.Errorf("the assumed order is %q", text)
	}
}
