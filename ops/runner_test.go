package ops_test

import (
	"cmp"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

// hookedApplier adds a hook to the calls of a Runner.
type hookedApplier struct {
	store.SQLStore
	hook hook
}

func (s hookedApplier) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	page, err := s.SQLStore.Scan(ctx, p)
	return page, cmp.Or(err, s.hook("observe"))
}

func (s hookedApplier) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	if err := s.hook("apply"); err != nil {
		return nil, err
	}
	changed, err := s.SQLStore.Apply(ctx, p, func(ctx context.Context, tx outrider.Execer, changed []string) error {
		return cmp.Or(record(ctx, tx, changed), s.hook("commit"))
	})
	return changed, cmp.Or(err, s.hook("committed"))
}

func (b *bulkFixture) runHooked(id string, h hook) ops.Operation {
	b.Helper()
	return b.must(b.runner(b.newService(ops.ServiceConfig{Store: hookedApplier{b.events, h}})).RunOperation(b.Context(), id))
}

// requireOnceInOrder checks the deliveries of at most nine events.
func (b *bulkFixture) requireOnceInOrder(n int) {
	b.Helper()
	last := map[string]string{}
	for _, d := range b.drain(n) {
		if d.payload <= last[d.key] {
			b.Fatalf("event %s arrived after %s", d.payload, last[d.key])
		}
		last[d.key] = d.payload
	}
}

// The test uses replay, because the store would accept a repeated batch.
func TestRunnerSurvivesFaultsAndTakeovers(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b, all := newBulk(f, "outbox_events"), ops.OperationProgress{Succeeded: 6}
		b.add(6, 3)
		b.await(store.Published, 6)
		b.drain(6)
		for _, step := range []string{"apply", "commit", "committed", "observe"} {
			op := b.start(replayAll, ops.StartRequest{})
			equal(f, "after an error at "+step, b.runHooked(op.ID, at(step, 2, inject)).Progress, all)
			b.requireOnceInOrder(6)
		}
		// The first owner freezes, and continues after a second one has finished.
		for _, step := range []string{"apply", "committed", "observe"} {
			op := b.start(replayAll, ops.StartRequest{})
			result := b.runHooked(op.ID, at(step, 1, func() error {
				f.exec(`update outbox_operations set expires_at = 1`)
				b.runTo(op.ID, ops.OperationDone, all)
				return nil
			}))
			equal(f, "after a takeover at "+step, result.Progress, all)
			equal(f, "published", b.inState(store.Published), 6)
			b.requireOnceInOrder(6)
		}
	})
}

func TestRunnerStopsOnPauseAndPersistentErrors(t *testing.T) {
	b := newSQLiteBulk(t)
	b.addFailed(3, 3)
	op := b.start(redriveAll, ops.StartRequest{})
	paused := b.runHooked(op.ID, at("apply", 1, func() error {
		_, err := b.service.PauseOperation(t.Context(), bulkRequester, op)
		return err
	}))
	equal(b.fixture, "paused by", paused.StoppedBy, "oncall")
	equal(b.fixture, "unchanged events", b.inState(store.Failed), 3)

	b.must(b.service.ResumeOperation(t.Context(), bulkRequester, op))
	paused = b.runHooked(op.ID, func(string) error { return errInjected })
	equal(b.fixture, paused.StopReason, strings.Contains(paused.StopReason, "injected"), true)

	_, err := b.events.(store.Operator).Skip(t.Context(), store.Target{ID: "2"})
	b.check(err)
	b.must(b.service.ResumeOperation(t.Context(), bulkRequester, op))
	b.runTo(op.ID, ops.OperationDone, ops.OperationProgress{Succeeded: 2, Skipped: 1})
}

func TestRunnerPausesOnFailures(t *testing.T) {
	b := newSQLiteBulk(t)
	b.addFailed(1200, 1200)
	b.reject(anyPayload)
	op := b.start(redriveAll, ops.StartRequest{Canary: 3, MaxFailureShare: 0.7})
	paused := b.runTo(op.ID, ops.OperationPaused, ops.OperationProgress{Queued: 1197, Failed: 3})
	equal(b.fixture, "reason", paused.StopReason, "3 of 3 canary events failed; last error: schema mismatch")
	b.must(b.service.CancelOperation(t.Context(), bulkRequester, op))

	b.reject(func(payload string) bool { return len(payload) > 1 })
	op = b.start(redriveAll, ops.StartRequest{Canary: 3, Rate: 100})
	paused = b.runHooked(op.ID, noHook)
	equal(b.fixture, paused.StopReason, strings.Contains(paused.StopReason, "of the last"), true)
	b.await(store.Failed, 1200-9)

	b.reject(nil)
	op.Rate = 10_000
	b.must(b.service.ResumeOperation(t.Context(), bulkRequester, op))
	succeeded := 9 + paused.Progress.Queued
	b.runTo(op.ID, ops.OperationDone, ops.OperationProgress{Succeeded: succeeded, Failed: 1200 - succeeded})
}

func TestRunnerPausesWhenDestinationIsDown(t *testing.T) {
	b := newSQLiteBulk(t)
	b.service = b.newService(ops.ServiceConfig{Policy: &ops.OperationPolicy{StallTimeout: 200 * time.Millisecond}})
	b.addFailed(5, 5)
	b.sink.Break(nil)
	paused := b.runTo(b.start(redriveAll, ops.StartRequest{Canary: 1}).ID, ops.OperationPaused, ops.OperationProgress{Queued: 4, Released: 1})
	equal(b.fixture, paused.StopReason, strings.Contains(paused.StopReason, "destination main"), true)
}

func TestRunnerSkipsSuccessorsOfFailedEvent(t *testing.T) {
	b := newSQLiteBulk(t)
	b.addFailed(8, 2)
	b.reject(func(payload string) bool { return payload == "3" })
	op := b.runTo(b.start(redriveAll, ops.StartRequest{}).ID, ops.OperationDone, ops.OperationProgress{Succeeded: 5, Failed: 1, Skipped: 2})
	b.requireOnceInOrder(5)
	request := ops.ItemsRequest{ID: op.ID, State: "Skipped", Limit: 1}
	for _, row := range []string{"5", "7"} {
		page, err := b.service.OperationItems(t.Context(), request)
		b.check(err)
		equal(b.fixture, "skipped item", page.Items[0].Row+" "+page.Items[0].ErrorBefore, row+" schema mismatch")
		request.After = page.Next
	}
	equal(b.fixture, "cursor at the end", request.After, "")
}

func TestRunnerServesSeveralDestinations(t *testing.T) {
	b := newSQLiteBulk(t, relay.Destination{Name: "blocking", Order: relay.Block})
	b.reject(anyPayload)
	b.add(6, 2)
	b.await(store.Failed, 6+2)
	b.reject(nil)
	b.runTo(b.start(redriveAll, ops.StartRequest{Canary: 3}).ID, ops.OperationDone, ops.OperationProgress{Succeeded: 8})
	b.await(store.Published, 12)
	b.drain(12)
}
