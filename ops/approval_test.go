package ops_test

import (
	"errors"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func withThreshold(f *fixture, above int64, failed int) *bulkFixture {
	b := newBulk(f, "outbox_events")
	b.addFailed(failed, failed)
	b.service = b.newService(ops.ServiceConfig{Policy: &ops.OperationPolicy{ApprovalAbove: above}})
	return b
}

func TestApprovalCountsRecentRequests(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b, ctx := withThreshold(f, 4, 16), f.Context()
		rows := func(where string) ops.PreviewRequest {
			return ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "row:" + where}
		}
		retry := func(by string, r ops.ChangeRequest) error {
			_, err := b.service.Retry(ctx, ops.Actor{Name: by}, r)
			return err
		}
		early := b.preview(rows("5..6"))
		b.perform(rows("1..3"), 3)
		b.wantError(retry("OnCall", ops.ChangeRequest{Rows: []string{"4"}, Total: 2}), ops.ErrRefused, "3 in the last hour")
		f.check(retry("OnCall", ops.ChangeRequest{ID: "4"}))
		b.wantError(retry("oncall", ops.ChangeRequest{ID: "5"}), ops.ErrRefused, "4 in the last hour")
		equal(f, "a later preview needs approval", b.preview(rows("5")).NeedsApproval, true)
		equal(f, "an earlier preview", b.must(b.tryStart(ops.StartRequest{Token: early.Token})).State, ops.OperationAwaitingApproval)
		b.must(b.service.ApproveOperation(ctx, bulkApprover, ops.OperationRequest{ID: early.Token}))
		b.runTo(early.Token, ops.OperationDone, ops.OperationProgress{Succeeded: 2})

		// Neither other people's requests nor approvals count, and batches count once.
		f.check(retry("approver", ops.ChangeRequest{Rows: []string{"7", "8"}, Total: 4}))
		f.check(retry("approver", ops.ChangeRequest{Rows: []string{"9", "10"}, Total: 4}))
		b.wantError(retry("approver", ops.ChangeRequest{Rows: []string{"11"}, Total: 4}), ops.ErrRefused, "requires approval")

		f.exec(`update outbox_audit set recorded_at = recorded_at - 3600000000`)
		b.perform(rows("11..14"), 4)
	})
}

func TestApprovalCountsConcurrentRequests(t *testing.T) {
	onDatabases(t, []string{"postgres", "mysql"}, func(f *fixture) {
		b := withThreshold(f, 3, 8)
		token := b.preview(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: "row:7..8"}).Token
		var admitted atomic.Int64
		var requests sync.WaitGroup
		for row := 1; row <= 6; row += 2 {
			requests.Go(func() {
				r, err := b.service.Skip(f.Context(), bulkRequester, ops.ChangeRequest{Rows: []string{strconv.Itoa(row), strconv.Itoa(row + 1)}})
				if admitted.Add(int64(r.Changed)); err != nil && !errors.Is(err, ops.ErrRefused) {
					f.Error(err)
				}
			})
		}
		op, err := b.tryStart(ops.StartRequest{Token: token})
		requests.Wait()
		equal(f, "discarded events", b.inState(store.Discarded), int(admitted.Load()))
		if b.must(op, err).State.Runnable() {
			admitted.Add(op.Events)
		}
		equal(f, "events that needed no approval", admitted.Load(), 2)
	})
}
