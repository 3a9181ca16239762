package ops_test

import (
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func TestScheduledTasksAreRunOrCanceled(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_tasks")
		later := "4000000000000000"
		if f.dialect == outrider.Postgres {
			later = "'2096-01-01'"
		}
		for _, name := range []string{"Run", "Run", "Cancel", "Cancel", "Cancel", "Keep"} {
			f.exec(`insert into outbox_tasks (task_type, payload, available_at) values ('` + name + `', '1', ` + later + `)`)
		}
		for _, where := range []string{"type:Cancel", "row:3", "state:failed,scheduled"} {
			equal(f, "tasks that "+where+" discards", b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: where}).Events, 0)
		}

		run := b.start(ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "state:scheduled type:Run"}, ops.StartRequest{})
		b.runTo(run.ID, ops.OperationDone, ops.OperationProgress{Succeeded: 2})
		b.drain(2)

		token := b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "state:scheduled type:Cancel"}).Token
		f.exec(`update outbox_tasks set status = 'DONE' where id = 5`)
		b.runTo(b.must(b.tryStart(ops.StartRequest{Token: token})).ID, ops.OperationDone, ops.OperationProgress{Succeeded: 2, Skipped: 1})
		equal(f, "canceled tasks", b.inState(store.Discarded), 2)
		equal(f, "scheduled tasks", b.inState(store.Scheduled), 1)
	})
}
