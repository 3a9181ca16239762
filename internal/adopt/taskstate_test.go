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

func TestTasksAskForWhatWorkersNeed(t *testing.T) {
	db, dialect := open(t, "postgres")
	for _, x := range []struct{ columns, rows, want string }{
		{"state text, attempts int, started_at timestamptz", "(1,'[]','succeeded',1,now()), (2,'[]','queued',0,null)", "status.publishing"},
		{"state text check (state in ('queued','running','done'))", "(1,'[]','queued')", "status.failed attempts claimed_at"},
	} {
		execScript(t, db, "drop table if exists t;\ncreate table t (id int primary key, args json, "+x.columns+");\ninsert into t values "+x.rows)
		r, err := LookTasks(t.Context(), db, dialect, "t")
		if err != nil {
			t.Fatal(err)
		}
		var keys []string
		for _, question := range r.Questions() {
			keys = append(keys, strings.TrimSpace(question.Key))
		}
		if strings.Join(keys, " ") != x.want || len(r.Table.Except) > 0 {
			t.Errorf("want questions for %s, and no except: %v", x.want, r.Lines)
		}
	}
	execScript(t, db, "alter table t drop state")
	if _, err := LookTasks(t.Context(), db, dialect, "t"); err == nil || !strings.Contains(err.Error(), "no status column") {
		t.Errorf("without a status: %v", err)
	}
}

func TestTasksAskAboutLocks(t *testing.T) {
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
	if len(r.Table.Except) > 0 || !r.asks("where") || !strings.Contains(mappingText(r), "locked_at IS NULL") {
		t.Errorf("want a question about locked_at, and no except:\n%s", mappingText(r))
	}
}
