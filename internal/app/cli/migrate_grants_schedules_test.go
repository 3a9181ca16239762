package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestGrantsForSchedules(t *testing.T) {
	t.Parallel()
	onGrantedDatabases(t, "mysql", func(t *testing.T, g *grantedDB) {
		endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		defer endpoint.Close()
		text := func(role grants.Role) string {
			return fmt.Sprintf("listen: 127.0.0.1:0\nsources: [{name: s, %s: {dsn: %q}}]\n"+
				"workers: [{name: w, url: %q, http: {allow: [127.0.0.1/32]}, schedules: [{type: Declared, every: 1s}]}]", g.dialect, g.dsn(role), endpoint.URL)
		}
		file := writeConfig(t, text(grants.Relay))
		g.migrate(t, "ops", "tasks")
		g.apply([]string{"-c", file, "--with", "ops"}, grants.App, grants.Viewer, grants.Operator, grants.Relay, grants.Worker)
		g.as(grants.App, "").exec(t, `insert into outbox_task_schedules (name, task_type, every_seconds) values ('sql', 'Inserted', 1)`)
		g.as(grants.Viewer, "").exec(t, "select name from outbox_task_schedules")
		g.wantDenied(grants.Operator, "delete from outbox_task_schedules")
		reported := func(role grants.Role) bool {
			return strings.Contains(callWithin(t.Context(), nil, "doctor", "-c", writeConfig(t, text(role))), "schedules-unavailable")
		}
		for _, role := range []grants.Role{grants.Viewer, grants.Operator, grants.Worker} {
			if reported(role) {
				t.Errorf("doctor reports missing privileges for the role %s", role)
			}
		}
		g.exec(t, "revoke insert on outbox_tasks from "+g.user(grants.Worker))
		if !reported(grants.Worker) {
			t.Error("doctor does not report the worker's missing privilege")
		}

		p := startRetentionRelay(t, file)
		testkit.Until(t, "both schedules have run", func() bool { return g.count(t, "outbox_task_schedules where last_at is not null") == 2 })
		p.stop(t)
		g.wantNoDenial(p.said())

		g.exec(t, "update outbox_tasks set status = 'DONE'")
		for _, command := range []string{"pause", "retry", "resume"} {
			mustRun(t, command, "--schedule", "sql", "--db", g.dsn(grants.Operator))
			wantTexts(t, mustRun(t, "status", "--tasks", "--db", g.dsn(grants.Viewer)), "Inserted")
			if code, _ := tell(t, command, "--schedule", "Declared", "--db", g.dsn(grants.Viewer)); code == exitOK {
				t.Errorf("a viewer can %s a schedule", command)
			}
		}
		g.wantDenied(grants.Operator, "update outbox_task_schedules set cron = '-'")
	})
}
