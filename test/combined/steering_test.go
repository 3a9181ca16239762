package combined

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// A reload changes a schedule and adds a limit for groups, and every role has only the privileges that migrate grants prints.
func TestTaskSteering(t *testing.T) {
	t.Parallel()
	for _, v := range testkit.Variants(t, variant{tasks, "mysql", "table", nil, ""}, variant{tasks, "postgres", "jsonl", nil, ""}) {
		t.Run(v.Dialect, func(t *testing.T) {
			t.Parallel()
			s := &scenario{deployment: newDeployment(t, v)}
			s.startRelay()
			for _, role := range roles {
				text, err := os.ReadFile(s.path(string(role) + ".yaml"))
				check(t, err)
				s.writeFile(string(role)+".yaml", strings.NewReplacer("priority: 1,", "group_concurrency: 1,",
					"done: 1s", "done: 1d", // the first cleanup must not delete the task that the test looks up
					"every: 3650d", "every: 1s, payload: '"+newEvent("recurring-1").payload()+"'").Replace(string(text)))
			}
			s.remote(access.Admin, "reload").want(t, 0)

			outbox, err := outrider.New(outrider.Config{Dialect: map[string]outrider.Dialect{"postgres": outrider.Postgres, "mysql": outrider.MySQL}[v.Dialect]})
			check(t, err)
			app := s.db.connect(grants.App)
			changed := func(ok bool, err error) {
				t.Helper()
				if check(t, err); !ok {
					t.Fatal("the task was not found")
				}
			}
			ids := map[string]string{"moved-1": outrider.NewID(), "canceled-1": outrider.NewID()}
			for ref, id := range ids {
				changed(outbox.ReplaceTask(t.Context(), outrider.WithoutTransaction(app), outrider.Task{ID: id, Type: placed, Unique: ref, Group: "account", Priority: 1,
					Payload: []byte(newEvent(ref).payload()), Delay: time.Hour}))
			}
			changed(outbox.CancelTask(t.Context(), outrider.WithoutTransaction(app), placed, "canceled-1"))
			changed(outbox.MoveTask(t.Context(), outrider.WithoutTransaction(app), placed, "moved-1", outrider.Due{}))
			testkit.Eventually(t, func() error {
				if got := s.webhook.ledger("/tasks"); got.count("moved-1", accepted) != 1 || got.count("recurring-1", accepted) < 2 || got.count("canceled-1", accepted) > 0 {
					return fmt.Errorf("the endpoint has received %v", got)
				}
				return nil
			})
			s.db.applyGrants(s.run(grants.Owner, "migrate", "grants", "--with", "task-lookup", "--role", "app="+s.db.user(grants.App)))
			testkit.Eventually(t, func() error {
				if got, _, err := outbox.FindTask(t.Context(), app, ids["moved-1"]); err != nil || got.State != outrider.TaskCompleted || got.Attempts != 1 {
					return errors.Join(err, fmt.Errorf("the application reads %+v", got))
				}
				return nil
			})
			s.remote(access.Operator, "pause", "--schedule", "recurring", "--reason", "month end").want(t, 0)
			for _, report := range []string{s.run(grants.Viewer, "status"), s.get(access.Viewer, "/")} {
				if !strings.Contains(report, "every 1s") || !strings.Contains(report, "month end") {
					t.Errorf("the report omits the schedule or its pause:\n%s", report)
				}
			}
			awaitPause(t, func() string { return s.remote(access.Operator, "pause", "--all-workers").want(t, 0) })
			if out := s.run(grants.Operator, "resume", "--all-workers"); !strings.Contains(out, "every worker resumed") {
				t.Errorf("the pause of all workers has not ended:\n%s", out)
			}
		})
	}
}
