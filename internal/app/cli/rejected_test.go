package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOrphanedTaskIsReportedAndReleased(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	if _, err := db.Exec(`insert into outbox_tasks (id, task_type, status) values (7, 'mail', 'RUNNING')`); err != nil {
		t.Fatal(err)
	}
	if got := mustRun(t, "status", "--tasks", "--db", "sqlite:"+path); !strings.Contains(got, "claimed_at") {
		t.Errorf("status does not report the task:\n%s", got)
	}
	mustRun(t, "retry", "7", "--tasks", "--db", "sqlite:"+path)
	var status string
	if err := db.QueryRow(`select status from outbox_tasks`).Scan(&status); err != nil || status != "PENDING" {
		t.Errorf("the task is %s: %v", status, err)
	}
}

func TestRetryAllContinuesAfterRejectedRow(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	_, err := db.Exec(`with recursive n(i) as (select 1 union all select i + 1 from n where i < 600)
		insert into outbox_tasks (task_type, status) select 'mail', 'FAILED' from n;
		create trigger veto before update on outbox_tasks when old.id = 77 begin select raise(abort, 'vetoed'); end`)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	code := Run(t.Context(), []string{"retry", "--all", "--yes", "--tasks", "--db", "sqlite:" + path}, strings.NewReader(""), &out, &out)
	if got := out.String(); code != 1 || !strings.Contains(got, "row 77") || !strings.Contains(got, "599") {
		t.Errorf("exit code %d, want 1 with the rejected row and the number changed:\n%s", code, got)
	}
	if !strings.Contains(out.String(), "loses") {
		t.Errorf("the hint does not warn against deleting the row:\n%s", &out)
	}
	var failed int
	if err := db.QueryRow(`select count(*) from outbox_tasks where status = 'FAILED'`).Scan(&failed); err != nil || failed != 1 {
		t.Errorf("%d tasks are FAILED, want 1: %v", failed, err)
	}
}

func TestSkipOfUnsentRowNamesTheMappingKey(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	_, err := db.Exec(`create table refunds (id integer primary key autoincrement, status text, paused integer);
		insert into refunds values (1, 'RETRY', null), (2, 'PENDING', 1)`)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	text := "sources:\n- name: refunds\n  sqlite: {path: " + path + "}\n  table: {name: refunds, status: {column: status, discarded: DISCARDED}, except: [paused]}\ndestinations: [{name: main, log: {}}]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "migrate", "up", "-c", file)
	for row, key := range map[string]string{"1": "ignore_status", "2": "except"} {
		var out strings.Builder
		if code := Run(t.Context(), []string{"skip", row, "-c", file}, strings.NewReader(""), &out, &out); code != 1 || !strings.Contains(out.String(), key) {
			t.Errorf("skip %s: exit code %d, want 1 with %s:\n%s", row, code, key, &out)
		}
	}
}
