package adopt

import (
	"strings"
	"testing"
)

func TestTasksEndAsInTheSampledRows(t *testing.T) {
	t.Parallel()
	const (
		now     = "current_timestamp"
		claim   = "'a', " + now
		cleared = `{locked_at: "NULL", locked_by: "NULL"}`
	)
	for _, x := range []struct{ name, done, failed, onDelivery, onFailure string }{
		{"claims are kept", claim + ", " + now, claim + ", null", "", ""},
		{"claims are cleared", "null, null, " + now, "null, null, null", cleared, cleared},
		{"only the worker is cleared", "null, " + now + ", " + now, claim + ", null", `{locked_by: "NULL"}`, ""},
		{"failures have an end time", claim + ", " + now, claim + ", " + now, "", `{finished_at: {sql: "current_timestamp"}}`},
		{"nothing has failed", "null, null, " + now, "", cleared, cleared},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			db, dialect := open(t, "postgres")
			rows := []string{"(1, '{}', 'DONE', 1, " + x.done + ")", "(2, '{}', 'RUNNING', 1, " + claim + ", null)", "(3, '{}', 'PENDING', 0, null, null, null)"}
			if x.failed != "" {
				rows = append(rows, "(4, '{}', 'FAILED', 5, "+x.failed+")")
			}
			execScript(t, db, "create table t (id int primary key, payload text, status text, attempts int, locked_by text, locked_at timestamptz, finished_at timestamptz);\n"+
				"insert into t values "+strings.Join(rows, ", "))
			r, err := LookTasks(t.Context(), db, dialect, "t")
			if err != nil {
				t.Fatal(err)
			}
			if settingOf("on_delivery").format(&r.Table) != x.onDelivery || settingOf("on_failure").format(&r.Table) != x.onFailure || len(r.Questions()) > 0 {
				t.Errorf("want on_delivery %q, on_failure %q and no question:\n%s", x.onDelivery, x.onFailure, mappingText(r))
			}
		})
	}
}

func TestUnusedColumnTakesTheTimeOfFailure(t *testing.T) {
	t.Parallel()
	r := jobReport(t, "postgres", ", gave_up timestamptz, also timestamptz", ", null, null")
	for _, name := range []string{"gave_up", "also"} {
		answer := `on_failure: {` + name + `: {sql: "now()"}}`
		if !strings.Contains(mappingText(r), answer) {
			t.Errorf("%s is not offered:\n%s", answer, mappingText(r))
		}
		if err := r.Answer(IgnoreKey, answer); err != nil {
			t.Fatal(err)
		}
	}
	if len(r.Table.OnFailure) != 2 || len(r.Questions()) > 0 {
		t.Errorf("want both columns in on_failure, and no question:\n%s", mappingText(r))
	}
}
