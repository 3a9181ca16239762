package ops_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

func TestStoppedOperationRecordsTheOutcomesOfReleasedEvents(t *testing.T) {
	for name, stop := range map[string]func(*ops.Service, context.Context, ops.Actor, ops.OperationRequest) (ops.Operation, error){
		"paused": (*ops.Service).PauseOperation, "canceled": (*ops.Service).CancelOperation,
	} {
		t.Run(name, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				b := &bulkFixture{fixture: f, table: "outbox_events", events: f.store}
				b.service = b.newService(ops.ServiceConfig{})
				main := []relay.Destination{{Name: "main"}}
				stopRelay := b.startRelay(main)
				b.add(3, 3)
				b.await(store.Published, 3)
				stopRelay()
				op := b.start(replayAll, ops.StartRequest{Canary: 1})
				await := func(want ops.OperationProgress) {
					testkit.Until(f, fmt.Sprintf("the progress is %+v", want), func() bool { return b.must(b.service.GetOperation(f.Context(), op)).Progress == want })
				}
				defer f.background(b.runner(b.service).Run)()
				await(ops.OperationProgress{Released: 1, Queued: 2})
				b.must(stop(b.service, f.Context(), bulkRequester, op))
				defer b.startRelay(main)()
				await(ops.OperationProgress{Succeeded: 1, Queued: 2})
				equal(f, "the state", string(b.must(b.service.GetOperation(f.Context(), op)).State), name)
				if name == "paused" {
					b.must(b.service.ResumeOperation(f.Context(), bulkRequester, op))
					await(ops.OperationProgress{Succeeded: 3})
				}
			})
		})
	}
}

func TestOperationWithoutASuccessHasFailed(t *testing.T) {
	b := newSQLiteBulk(t)
	b.addFailed(2, 2)
	for _, c := range []struct {
		rejects  func(string) bool
		progress ops.OperationProgress
		status   string
	}{
		{anyPayload, ops.OperationProgress{Failed: 2}, "failed"},
		{func(payload string) bool { return payload == "1" }, ops.OperationProgress{Failed: 1, Succeeded: 1}, "partial"},
		{nil, ops.OperationProgress{Succeeded: 1}, "done"},
	} {
		b.reject(c.rejects)
		op := b.runTo(b.start(redriveAll, ops.StartRequest{}).ID, ops.OperationDone, c.progress)
		equal(b.fixture, "the status", op.Status(), c.status)
		audit, err := b.service.ListAudit(b.Context(), ops.AuditRequest{Operation: op.ID})
		b.check(err)
		equal(b.fixture, "the audited outcome", audit.Entries[0].Outcome, c.status)
	}
}
