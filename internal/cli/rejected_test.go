package cli

import (
	"strings"
	"testing"
)

func TestOrphanedTaskIsReportedAndReleased(t *testing.T) {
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
	var failed int
	if err := db.QueryRow(`select count(*) from outbox_tasks where status = 'FAILED'`).Scan(&failed); err != nil || failed != 1 {
		t.Errorf("%d tasks are FAILED, want 1: %v", failed, err)
	}
}
