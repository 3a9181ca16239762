package combined

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// A reload adds a failure handler, and every role has only the privileges that migrate grants prints.
func TestBatchesAndFailureHandlers(t *testing.T) {
	t.Parallel()
	for _, v := range testkit.Variants(t, variant{tasks, "mysql", "table", nil, ""}, variant{tasks, "postgres", "jsonl", nil, ""}) {
		t.Run(v.Dialect, func(t *testing.T) {
			t.Parallel()
			s := &scenario{deployment: newDeployment(t, v)}
			s.startRelay()
			command := []string{"migrate", "grants", "--with", "batches"}
			for _, role := range []grants.Role{grants.App, grants.Relay, grants.Operator, grants.Viewer} {
				command = append(command, "--role", string(role)+"="+s.db.user(role))
			}
			s.db.applyGrants(s.run(grants.Owner, command...))
			for _, role := range roles {
				text, err := os.ReadFile(s.path(string(role) + ".yaml"))
				check(t, err)
				s.writeFile(string(role)+".yaml", strings.Replace(string(text), "priority: 1,", "priority: 1, on_failed: true,", 1))
			}
			s.remote(access.Admin, "reload").want(t, 0)

			outbox, err := outrider.New(outrider.Config{Dialect: map[string]outrider.Dialect{"postgres": outrider.Postgres, "mysql": outrider.MySQL}[v.Dialect]})
			check(t, err)
			app := outrider.WithoutTransaction(s.db.connect(grants.App))
			taskOf := func(ref string) outrider.Task {
				return outrider.Task{Type: placed, Payload: []byte(newEvent(ref).payload())}
			}
			unsendable := taskOf("failed-1")
			unsendable.ID, unsendable.Headers = outrider.NewID(), map[string]string{"not a token": "x"}
			_, err = outbox.AddBatch(t.Context(), app, outrider.Batch{Name: "up", Then: new(taskOf("then-1"))}, taskOf("member-1"), unsendable)
			check(t, err)
			testkit.Eventually(t, func() error {
				got, _, err := outbox.FindBatch(t.Context(), app, "up")
				if failures := s.run(grants.Viewer, "list", "--where", "type:"+placed+".failed"); err != nil || got.Completed != 1 || got.Failed != 1 || !strings.Contains(failures, ".failed") {
					return errors.Join(err, fmt.Errorf("the application reads %+v, and the failure tasks are %s", got, failures))
				}
				return nil
			})
			if n := s.webhook.ledger("/tasks").count("then-1", accepted); n > 0 {
				t.Fatal("the following task has run before the batch has completed")
			}
			skip := []string{"skip", "--batch", "up", "--reason", "the member cannot be sent"}
			s.remote(access.Operator, skip...).want(t, 4) // the policy requires approval to give up a failed task
			_, err = outbox.StopTask(t.Context(), app, unsendable.ID)
			check(t, err)
			s.remote(access.Operator, skip...).want(t, 0)
			testkit.Until(t, "the following task has run", func() bool { return s.webhook.ledger("/tasks").count("then-1", accepted) == 1 })
		})
	}
}
