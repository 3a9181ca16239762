package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// A released worker continues with the rules that a current worker has stored, and does not take the
// pause of a schedule for its own.
func TestSchedulesWithAReleasedWorker(t *testing.T) {
	t.Parallel()
	for _, database := range testkit.Variants(t, "Postgres", "MySQL", "SQLite") {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d, server := newDeployment(t, database), httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			t.Cleanup(server.Close)
			configure := func(schedules string) {
				d.configure(fmt.Sprintf("\nsources:\n  - name: shop\n    DATABASE\nworkers: [{name: tasks, url: %q, http: {allow: [127.0.0.1/32]}, schedules: [%s]}]\n", server.URL, schedules))
			}
			const planned = `select 1 from outbox_task_schedules where planned_rule is not null and problem is null`
			configure(`{type: step, cron: "0 0/60 0 29 2 ?"}, {type: disabled, cron: "-", zone: Asia/Seoul}`)
			current.run(t, "outrider", "migrate", "up", "--db", d.dsn, "--set", "tasks,ops")
			d.exec(`insert into outbox_task_schedules (name, task_type, cron) values ('tasks', 'inserted', '0 0 */24 29 2 *'), ('sql', 'disabled', '-')`)
			stop := d.startRelay(current)
			d.awaitCount(4, planned)
			d.check(stop(os.Interrupt))

			configure(`{type: step, cron: "0 0 0 29 2 ?"}`)
			d.exec(`update outbox_task_schedules set next_at = 1 where next_at is not null`)
			d.operate(current, "task", "pause", "--schedule", "tasks") // the name of the worker
			stop = d.startRelay(fourthRelease)
			d.awaitTasks(2, `status = 'DONE'`)
			d.awaitCount(2, planned+` and next_at > 1`)
			d.awaitCount(2, planned+` and next_at is null`)
			testkit.Until(t, "status names the released worker", func() bool {
				return strings.Contains(d.operate(current, "task", "status"), "may still enqueue paused recurring tasks: it uses an earlier release")
			})
			if out := d.operate(current, "task", "pause", "--schedule", "step"); !strings.Contains(out, "not confirmed") || !strings.Contains(out, "ignores the pause of a schedule") {
				t.Errorf("pause does not name the released worker:\n%s", out)
			}
			if out := d.operate(fourthRelease, "task", "status"); strings.Contains(out, "paused") {
				t.Errorf("the release reports a pause:\n%s", out)
			}
			d.check(stop(os.Interrupt))
		})
	}
}
