package admin

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// addStuckBatch adds a batch with a completed and a failed member, and returns the ID of the task that follows it.
func (o *liveOutbox) addStuckBatch(t *testing.T, name string) string {
	t.Helper()
	outbox, tx := must(outrider.New(outrider.Config{Dialect: o.tasks.Config().Dialect})), must(o.db.BeginTx(t.Context(), nil))
	must(outbox.AddBatch(t.Context(), tx, outrider.Batch{Name: name, Then: &outrider.Task{Type: "MergeChunks"}},
		outrider.Task{Type: "Chunk", MemberKey: "DONE"}, outrider.Task{Type: "Chunk", MemberKey: "FAILED"}))
	must(tx.Exec(`update outbox_tasks set status = member_key where member_key is not null`))
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	return must(o.tasks.Batch(t.Context(), ops.BatchRequest{Name: name})).ThenID
}

func TestConsoleOperatesBatches(t *testing.T) {
	eachDatabase(t, func(t *testing.T, outbox *liveOutbox) {
		const name = " <a, b>"
		table, _ := outbox.tasks.Config().Store.(interface {
			Tasks(context.Context, string, time.Duration) (*rowstore.Tasks, error)
		})
		must(table.Tasks(t.Context(), "tasks", time.Minute))
		then := outbox.addStuckBatch(t, name)
		o, escaped := operator{t, outbox, newHandler(Config{Sources: outbox.sources(), Access: roleTokens()})}, url.QueryEscape(name)

		o.see("/?tasks=1", "/batch?name=")
		o.see("/event?tasks=1&id=1", "1 of 2 completed, 1 failed")
		o.see("/event?tasks=1&id="+then, "This task is enqueued when its batch ends.")
		o.see("/confirm/skip-batch?tasks=1&subject="+escaped, "outrider skip --batch=&#39; &lt;a, b&gt;&#39;")
		if page := (request{line: "GET /batch?name=" + escaped, token: "viewer"}).to(o.console).Body.String(); strings.Contains(page, "skip-batch") || !strings.Contains(page, "&lt;a, b&gt;") {
			t.Errorf("a viewer sees:\n%s", page)
		}
		o.submit("operator", "/actions/skip-batch?tasks=1", "subject="+escaped, "The batch has completed.")
		o.see("/audit?tasks=1", "batch.skip")

		client := must(NewClient(ClientConfig{URL: listen(t, o.console), Token: "operator"}))
		if b := must(client.Batch(t.Context(), ops.BatchRequest{Name: name})); b.State != outrider.BatchCompleted || b.Progress.Failed != 1 {
			t.Errorf("the batch is %+v", b)
		}
		if _, err := client.SkipBatch(t.Context(), ops.Actor{}, ops.SkipBatchRequest{Name: name}); !errors.Is(err, ops.ErrConflict) {
			t.Errorf("the second skip returned %v", err)
		}
	})
}
