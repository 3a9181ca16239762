package adopt

import (
	"strings"
	"testing"
)

func TestIdleTaskTable(t *testing.T) {
	const columns = "id int primary key, website_id int unique, status varchar(20), attempt_count int, attempted_at timestamp null, "
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		checkMappings(t, kind, []mappingCase{
			{"tasks", columns + "version int", "(1,1,'COMPLETED',1,'2020-01-01',2), (2,2,'PENDING',0,null,0)",
				"publishing= claimed_at=attempted_at attempts_count=claims version=version"},
			{"events", columns + "stuff text", "(1,1,'COMPLETED',1,'2020-01-01','<a> b'), (2,2,'PENDING',0,null,'<a> b')", "-publishing payload=?stuff"},
		})
	}
}

func TestTasksAskForValuesThatMayExist(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "postgres")
	for _, x := range []struct{ columns, rows, asked, missing string }{
		{"state text, attempts int, started_at timestamptz", "(1,'[]','succeeded',1,now()), (2,'[]','queued',0,null)", "status.publishing=processing", ""},
		{"state text check (state in ('queued','running','done'))", "(1,'[]','queued')", "", "status.failed attempts claimed_at"},
		{"state text check (state in ('queued','working','done','failed'))", "(1,'[]','queued')", "status.publishing=", "status.publishing attempts claimed_at"},
	} {
		execScript(t, db, "drop table if exists t;\ncreate table t (id int primary key, args json, "+x.columns+");\ninsert into t values "+x.rows)
		r, err := LookTasks(t.Context(), db, dialect, "t")
		if err != nil {
			t.Fatal(err)
		}
		var asked []string
		for _, question := range r.Questions() {
			asked = append(asked, question.Key+"="+question.Default)
		}
		if strings.Join(asked, " ") != x.asked || strings.Join(r.Missing, " ") != x.missing || len(r.Table.Except) > 0 {
			t.Errorf("%s: asks for %v and adds %v:\n%s", x.columns, asked, r.Missing, mappingText(r))
		}
	}
	r, err := LookTasks(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Answer("status.publishing", "working"); err != nil || strings.Contains(strings.Join(r.Changes, ";"), "constraint") {
		t.Errorf("an existing value needs no new constraint: %v, %v", r.Changes, err)
	}
}

func TestTasksUseTheirLock(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	execScript(t, db, "create table t (id int primary key, args json, state text, attempts int, locked_at timestamp);\n"+
		"insert into t values (1,'[]','succeeded',1,null), (2,'[]','queued',0,null)")
	r, err := LookTasks(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Answer("status.publishing", None); err != nil {
		t.Fatal(err)
	}
	if len(r.Table.Except)+len(r.Changes) > 0 || r.Table.Status.Publishing != "processing" || r.Table.ClaimedAt != "locked_at" {
		t.Errorf("want a new status value, locked_at as the claim time, and no except:\n%s", mappingText(r))
	}
}
