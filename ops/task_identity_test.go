package ops_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
)

func TestOperationSkipsAReplacedTask(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := stagedTasks(f)
		outbox, err := outrider.New(outrider.Config{Dialect: f.dialect})
		f.check(err)
		replace := func() (id string) {
			id = outrider.NewID()
			_, err := outbox.ReplaceTask(f.Context(), outrider.WithoutTransaction(f.db), outrider.Task{ID: id, Type: "mail", Unique: "k", Delay: time.Hour})
			f.check(err)
			return id
		}
		for _, c := range []struct {
			verb          ops.Verb
			state, status string
		}{
			{ops.VerbDiscard, "scheduled", "PENDING"}, {ops.VerbRedrive, "scheduled", "PENDING"}, {ops.VerbDiscard, "failed", "FAILED"},
			{ops.VerbRedrive, "failed", "FAILED"}, {ops.VerbDiscard, "running", "RUNNING"},
		} {
			add := func() (id string) {
				id = replace()
				f.exec(`update outbox_tasks set status = '` + c.status + `', claimed_by = 'c1', claimed_at = ` + f.taskTime(time.Now()))
				return id
			}
			add()
			op := b.start(ops.PreviewRequest{Verb: c.verb, Where: "state:" + c.state}, ops.StartRequest{})
			id := add()
			b.runTo(op.ID, ops.OperationDone, ops.OperationProgress{Skipped: 1})
			items, err := b.service.OperationItems(f.Context(), ops.ItemsRequest{ID: op.ID})
			f.check(err)
			what := fmt.Sprint(c.verb, " of a ", c.state, " task")
			equal(f, "the detail of the "+what, items.Items[0].Detail, "the application replaced the task with "+id)
			equal(f, "unchanged tasks after the "+what,
				f.count(`outbox_tasks where status = '`+c.status+`' and available_at is not null and cancel_requested_at is null`), 1)
		}
	})
}
