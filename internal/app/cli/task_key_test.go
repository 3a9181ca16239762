package cli

import (
	"strings"
	"testing"
)

func TestRetryByTaskKey(t *testing.T) {
	t.Parallel()
	for _, audited := range []bool{false, true} {
		path, db := withTasks(t)
		if audited {
			mustRun(t, "migrate", "up", "--set", "ops", "--db", "sqlite:"+path)
		}
		lookForTasks(t, path)
		_, err := db.ExecContext(t.Context(), `insert into outbox_tasks (task_type, unique_key, failed_key, status) values
			('Charge', null, 'alone', 'FAILED'), ('Charge', 'held', null, 'FAILED'),
			('Charge', null, 'types', 'FAILED'), ('Mail', null, 'types', 'FAILED'),
			('Charge', null, 'followed', 'FAILED'), ('Charge', 'followed', null, 'DONE')`)
		if err != nil {
			t.Fatal(err)
		}
		on := func(command string) []string {
			return append(strings.Fields(command), "--tasks", "--db", "sqlite:"+path)
		}
		wantTexts(t, mustRun(t, on("retry --key alone")...), "1 task: due now")
		wantTexts(t, mustRun(t, on("skip --key held")...), "1 task: canceled")
		wantFailure(t, exitFailed, "are 3 (Charge), 4 (Mail)\nhint: choose one by its row ID: outrider retry ID --db sqlite:"+path+" --tasks", on("retry --key types")...)
		wantFailure(t, exitFailed, "are 5 (Charge, followed by a newer task)", on("retry --key followed")...)
		wantFailure(t, exitFailed, `no FAILED task has key "alone"`, on("retry --key alone")...)
		var states string
		err = db.QueryRowContext(t.Context(), `select group_concat(status) from (select * from outbox_tasks order by id)`).Scan(&states)
		if err != nil || states != "PENDING,DISCARDED,FAILED,FAILED,FAILED,DONE" {
			t.Errorf("the tasks are %s: %v", states, err)
		}
		_, said := tell(t, on("retry 5")...)
		wantTexts(t, said, "a newer task has taken its unique key")
	}
}

func TestChangesToEventsMentionFailedTasks(t *testing.T) {
	t.Parallel()
	path, db := withTasks(t)
	mustRun(t, "migrate", "up", "--set", "all", "--db", "sqlite:"+path)
	lookForTasks(t, path)
	if _, err := db.ExecContext(t.Context(), `insert into outbox_tasks (task_type, status) values ('Mail', 'FAILED'), ('Mail', 'FAILED')`); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"retry --all", "retry --key 42", "redrive --all --dry-run", "discard --where type:Mail --dry-run"} {
		_, said := tell(t, append(strings.Fields(command), "--db", "sqlite:"+path)...)
		wantTexts(t, said, "FAILED tasks (2), repeat the command with --tasks")
	}
	wantTexts(t, mustRun(t, "retry", "--all", "--yes", "--tasks", "--db", "sqlite:"+path), "2 tasks: due now")
}
