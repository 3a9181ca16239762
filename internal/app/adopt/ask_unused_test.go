package adopt

import (
	"slices"
	"strings"
	"testing"
)

const jobColumns = "id int primary key, payload text, status varchar(12), attempts int, locked_at timestamp null"

// jobReport infers the mapping of a job table with further columns. Each row has their values.
func jobReport(t *testing.T, kind, columns string, values ...string) *Report {
	t.Helper()
	db, dialect := open(t, kind)
	rows := []string{"(1, '{}', 'DONE', 1, current_timestamp", "(2, '{}', 'RUNNING', 1, current_timestamp", "(3, '{}', 'FAILED', 5, current_timestamp", "(4, '{}', 'PENDING', 1, null"}
	for i := range rows {
		rows[i] += values[i%len(values)] + ")"
	}
	execScript(t, db, "create table t ("+jobColumns+columns+");\ninsert into t values "+strings.Join(rows, ", "))
	r, err := LookTasks(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// unusedIn returns the columns that the question about unused columns lists.
func unusedIn(r *Report) (names []string) {
	for _, q := range r.Questions() {
		for i := 0; q.Key == IgnoreKey && i < len(q.Evidence); i++ {
			names = append(names, strings.Fields(q.Evidence[i])[0])
		}
	}
	return names
}

func TestEveryUnusedJobColumnIsAsked(t *testing.T) {
	t.Parallel()
	for _, x := range []struct{ name, columns, values, want string }{
		{"none", "", "", ""},
		{"limit", ", max_attempts int", ", 1", "max_attempts"},
		{"unknown names", ", zz int, yy text", ", 3, 'a b'", "zz yy"},
		{"always NULL", ", depends_on int", ", null", "depends_on"},
		{"reference", ", prerequisite_id int", ", 1", "prerequisite_id"},
		{"queue", ", queue varchar(9)", ", 'mail'", "queue"},
		{"group", ", group_key varchar(9)", ", 'a'", "group_key"},
	} {
		t.Run(x.name, func(t *testing.T) {
			t.Parallel()
			r := jobReport(t, "sqlite", x.columns, x.values)
			if got := strings.Join(unusedIn(r), " "); got != x.want || len(r.Questions()) != min(len(x.want), 1) {
				t.Errorf("want at most one question, about %q:\n%s", x.want, mappingText(r))
			}
			if text := mappingText(r) + strings.Join(r.Notes, "\n"); strings.Contains(text, "assumed not to matter") || strings.Contains(text, "attempts <") {
				t.Errorf("a column is dismissed, or a condition would hide failed tasks:\n%s", text)
			}
		})
	}
}

func TestUnusedJobColumnsTakeRoles(t *testing.T) {
	t.Parallel()
	r := jobReport(t, "postgres", ", lim int, urgency int, answer jsonb, parent int, tenant text, note text, cost int", ", 7, 5, null, null, 'a', 'b', 1", ", 1, 2, null, 1, 'a', 'b', 1")
	if want := "lim (integer) in unfinished rows: 1 (2), 7 (1); in completed rows: 7 (1)"; !strings.Contains(mappingText(r), want) {
		t.Errorf("want %q:\n%s", want, mappingText(r))
	}
	for _, answer := range []string{None, "[missing]", "claim_order: [missing desc]", "max_attempts: missing", "nonsense: lim"} {
		if err := r.Answer(IgnoreKey, answer); err == nil {
			t.Errorf("%s was accepted", answer)
		}
	}
	answers := []string{"max_attempts: lim", "claim_order: [urgency desc]", "result: answer", "where: parent is null or parent = 1", "where: tenant = 'a'", "note", "[cost]"}
	for i, answer := range answers {
		if err := r.Answer(IgnoreKey, answer); err != nil || len(unusedIn(r)) != len(answers)-i-1 {
			t.Fatalf("after %s: %v, and %v remain", answer, err, unusedIn(r))
		}
	}
	if got := r.Table; got.MaxAttempts != "lim" || got.Result != "answer" || got.Where != "(parent is null or parent = 1) and (tenant = 'a')" ||
		!slices.Equal(got.ClaimOrder, []string{"urgency desc"}) || !slices.Equal(got.IgnoreColumns, []string{"note", "cost"}) {
		t.Errorf("the answers are not in the mapping:\n%s", mappingText(r))
	}
	if want := `("status", "urgency" desc, "id")`; !slices.ContainsFunc(r.Finding, func(f Finding) bool { return strings.HasSuffix(f.Fix, want) }) {
		t.Errorf("want an index on %s: %v", want, r.Finding)
	}
	if want := `"attempts" >= "lim"`; len(r.Changes) != 1 || !strings.HasSuffix(r.Changes[0], want) {
		t.Errorf("want a statement that fails the pending row at its limit: %v", r.Changes)
	}
}

func TestResultIsNotTakenForArguments(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "postgres")
	execScript(t, db, "create table t (id int primary key, url text, answer jsonb, status text, attempts int, locked_at timestamptz);\n"+
		`insert into t values (1, 'a', '{"a": 1}', 'DONE', 1, now()), (2, 'b', null, 'PENDING', 0, null)`)
	r, err := LookTasks(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	if !r.asks("payload") {
		t.Errorf("want a question about the payload:\n%s", mappingText(r))
	}
}

func TestPriorityOfTextIsReported(t *testing.T) {
	t.Parallel()
	r := jobReport(t, "sqlite", ", urgency varchar(9)", ", 'high'", ", 'low'")
	if err := r.Answer(IgnoreKey, "claim_order: [urgency desc]"); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(r.Finding, func(f Finding) bool { return f.Name == "text-priority" }) {
		t.Errorf("want text-priority: %v", r.Finding)
	}
}

func TestNumbersOfAStatusNeedEvidence(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	const oneWaits, zeroWaits = "(1, '{}', 0, 4), (2, '{}', 1, 1), (3, '{}', 1, 0)", "(1, '{}', 1, 0), (2, '{}', 1, 1), (3, '{}', 0, 0)"
	for _, x := range []struct {
		tasks                bool
		status, rows, wanted string
	}{
		{true, "int", oneWaits, "status.pending status.published"},
		{true, "int", zeroWaits, "status.pending status.published"},
		{true, "int default 0", zeroWaits, "status.published"},
		{false, "int", oneWaits, "status.pending status.published"},
		{false, "int", zeroWaits, ""},
	} {
		execScript(t, db, "drop table if exists t;\ncreate table t (id int primary key, payload text, status "+x.status+", retry_count int);\ninsert into t values "+x.rows)
		r, err := Infer(t.Context(), db, dialect, "t", Facts{Tasks: x.tasks})
		if err != nil {
			t.Fatal(err)
		}
		asked := slices.DeleteFunc([]string{"status.pending", "status.published"}, func(key string) bool { return !r.asks(key) })
		if strings.Join(asked, " ") != x.wanted {
			t.Errorf("%+v:\n%s", x, mappingText(r))
		}
	}
}

func TestOrderOfTasksIsStated(t *testing.T) {
	t.Parallel()
	r := jobReport(t, "sqlite", ", urgency int", ", 1")
	if a := r.Assumptions[0]; a.Key != "claim_order" || !strings.Contains(a.Text, "retries run after them") || a.Choices[0].Answer != "[id]" {
		t.Errorf("got %+v", a)
	}
	if err := r.Answer(IgnoreKey, "claim_order: [urgency desc]"); err != nil {
		t.Fatal(err)
	}
	if a := r.Assumptions[0]; a.Text != "due tasks run in the order of urgency desc, and then of id" {
		t.Errorf("got %+v", a)
	}
}

func TestCompletionTimeIsOfferedInTheMappingsZone(t *testing.T) {
	t.Parallel()
	r := jobReport(t, "postgres", ", seen timestamp", ", null")
	if err := r.Answer("zone", "Asia/Seoul"); err != nil {
		t.Fatal(err)
	}
	if want := `on_delivery: {seen: {sql: "now() AT TIME ZONE 'Asia/Seoul'"}}`; !strings.Contains(mappingText(r), want) {
		t.Errorf("want the choice %s:\n%s", want, mappingText(r))
	}
}
