package ops_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

func TestBulkVerbs(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"outbox_events", "adopted", "outbox_tasks"} {
		t.Run(table, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				b := newBulk(f, table)
				b.addFailed(6, 6)
				b.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, IDs: []string{"\ufeff1\r", " 2 ", ""}}, 2)
				equal(f, "discarded", b.inState(store.Discarded), 2)
				b.perform(ops.PreviewRequest{Verb: " Restore", All: true}, 2)
				equal(f, "failed", b.inState(store.Failed), 6)

				b.perform(ops.PreviewRequest{Verb: ops.VerbEdit, Where: "id:1", Payload: []byte(`"fixed"`)}, 1)
				edited := b.drain(1)[0]
				equal(f, "edited payload", edited.payload, `"fixed"`)
				original, err := b.events.Show(f.Context(), "1")
				f.check(err)
				equal(f, "stored payload", string(original[0].Record.Payload), "1")

				second := ops.PreviewRequest{Verb: ops.VerbReroute, Where: "id:2", Target: "other"}
				if table == "outbox_tasks" { // tasks have no target
					second.Verb, second.Target = ops.VerbRedrive, ""
				}
				b.perform(second, 1)
				equal(f, "target", b.drain(1)[0].to, second.Target)
				op := b.perform(ops.PreviewRequest{Verb: ops.VerbRedrive, Where: "type:Pl* error:schema"}, 4)
				equal(f, "range", op.FromRow+".."+op.ToRow, "3..6")
				equal(f, "replay ID", b.drain(4)[0].headers[ops.HeaderReplayID], op.ID)

				b.perform(ops.PreviewRequest{Verb: ops.VerbReplay, Where: "id:1"}, 1)
				again := b.drain(1)[0]
				equal(f, "replayed event", again.id+again.payload, edited.id+edited.payload)
				equal(f, "replay count", again.headers[ops.HeaderReplayCount], "2")
			})
		})
	}
}

func TestBulkSelectionIsFrozenAndStartsOnce(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_events")
		b.addFailed(7, 4)
		p, rival := b.preview(redriveAll), b.preview(redriveAll)
		equal(f, "preview", fmt.Sprint(p.Events, p.Keys, len(p.Samples), p.ByType, p.ByDestination), "7 4 5 [{Placed 7}] [{main 7}]")
		b.addFailed(2, 2)

		var starts sync.WaitGroup
		for range 3 {
			starts.Go(func() {
				if op, err := b.tryStart(ops.StartRequest{Token: strings.ToUpper(p.Token) + "\n"}); err != nil || op.ID != p.Token {
					f.Errorf("start returned %q, %v", op.ID, err)
				}
			})
		}
		starts.Wait()
		_, err := b.tryStart(ops.StartRequest{Token: rival.Token})
		b.wantError(err, ops.ErrConflict, p.Token)
		b.runTo(p.Token, ops.OperationDone, ops.OperationProgress{Succeeded: 7})
		equal(f, "repeated start", b.must(b.tryStart(ops.StartRequest{Token: p.Token})).State, ops.OperationDone)
		b.drain(7)
		_, err = b.tryStart(ops.StartRequest{Token: rival.Token})
		b.wantError(err, ops.ErrRefused, "stale")

		audit, err := b.service.ListAudit(f.Context(), ops.AuditRequest{Operation: p.Token})
		f.check(err)
		equal(f, "audit entries", len(audit.Entries), 2)
		equal(f, "audited time range", audit.Entries[0].Oldest.Equal(p.Oldest) && !p.Oldest.IsZero(), true)

		rival = b.preview(redriveAll)
		b.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, All: true}, 2)
		_, err = b.tryStart(ops.StartRequest{Token: rival.Token})
		b.wantError(err, ops.ErrRefused, "became DISCARDED")

		page, err := b.service.ListOperations(f.Context(), ops.ListOperationsRequest{Limit: 1})
		f.check(err)
		page, err = b.service.ListOperations(f.Context(), ops.ListOperationsRequest{After: page.Next})
		f.check(err)
		equal(f, "older operation", page.Operations[0].ID+page.Next, p.Token)

		f.exec(`update outbox_operations set trim_at = 1`)
		_, err = b.tryStart(ops.StartRequest{Token: rival.Token})
		b.wantError(err, ops.ErrRefused, "expired")
		equal(f, "token of an empty selection", b.preview(redriveAll).Token, "")
		equal(f, "items after trimming", f.count("outbox_operation_items"), 0)
		equal(f, "operations after trimming", f.count("outbox_operations"), 2)
	})
}

func TestBulkRejectsBadRequests(t *testing.T) {
	b := newSQLiteBulk(t)
	b.addFailed(2, 2)
	for text, r := range map[string]ops.PreviewRequest{
		"the verb":           {Verb: "delete", All: true},
		"that redrive":       {Verb: ops.VerbRedrive, Where: " ", Destination: "main"},
		"that replay":        {Verb: ops.VerbReplay, Where: "state:published"},
		"0 IDs":              {Verb: ops.VerbDiscard, IDs: []string{" "}, Where: "type:Placed"},
		"several":            {Verb: ops.VerbEdit, All: true, Payload: []byte("{}")},
		"not valid JSON":     {Verb: ops.VerbEdit, Where: "id:1", Payload: []byte("{")},
		"requires a target":  {Verb: ops.VerbReroute, All: true},
		"control characters": {Verb: ops.VerbReroute, All: true, Target: "a\nb"},
		"no archive":         {Verb: ops.VerbReplay, All: true, FromArchive: true},
		"the rate":           {Verb: ops.VerbRedrive, All: true, Rate: math.NaN()},
	} {
		_, err := b.service.Preview(t.Context(), bulkRequester, r)
		b.wantError(err, ops.ErrInvalid, text)
	}
	equal(b.fixture, "stored previews", b.count("outbox_operations"), 0)
	p := b.preview(ops.PreviewRequest{Verb: ops.VerbReplay, IDs: []string{"1", "99"}})
	equal(b.fixture, "ineligible", fmt.Sprint(p.Ineligible), "[{no matching event has the listed ID 1} {the event is FAILED 1}]")

	b.exec(`update outbox_events set payload = '{"card":{"number":4242},"name":"secret"}'`)
	p = b.preview(redriveAll)
	if s := p.Samples[0].Payload; !strings.Contains(s, "card") || strings.Contains(s, "4242") || strings.Contains(s, "secret") {
		t.Errorf("the sample is %s, want field names without values", s)
	}
	_, err := b.service.StartOperation(t.Context(), bulkRequester, ops.StartRequest{Token: p.Token, Reason: " "})
	b.wantError(err, ops.ErrInvalid, "reason")
	_, err = b.tryStart(ops.StartRequest{Token: p.Token, Verb: ops.VerbDiscard})
	b.wantError(err, ops.ErrInvalid, "is for redrive")
	_, err = b.tryStart(ops.StartRequest{Token: "op-\x00"})
	b.wantError(err, ops.ErrNotFound, "token")
}

func TestBulkStoredPolicyRequiresApproval(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b, ctx := newBulk(f, "outbox_events"), f.Context()
		b.addFailed(3, 3)
		f.background(b.runner(b.newService(ops.ServiceConfig{Policy: &ops.OperationPolicy{ApprovalAbove: 2}})).Run)
		testkit.Until(f, "the policy is stored", func() bool { return f.count("outbox_operation_policies") == 1 })
		equal(f, "approval without a configuration", b.preview(redriveAll).NeedsApproval, true)

		b.service = b.newService(ops.ServiceConfig{Policy: &ops.OperationPolicy{MaxReplays: 1}})
		op := b.start(redriveAll, ops.StartRequest{})
		_, err := b.service.ApproveOperation(ctx, ops.Actor{Name: " OnCall"}, op)
		b.wantError(err, ops.ErrRefused, "cannot also approve")
		_, err = b.service.PauseOperation(ctx, bulkRequester, op)
		b.wantError(err, ops.ErrConflict, "awaiting_approval")
		_, err = b.service.ResumeOperation(ctx, bulkRequester, op)
		b.wantError(err, ops.ErrConflict, "awaiting_approval")
		b.runTo(op.ID, ops.OperationAwaitingApproval, ops.OperationProgress{Queued: 3})

		equal(f, "approver", b.must(b.service.ApproveOperation(ctx, bulkApprover, op)).ApprovedBy, "approver")
		testkit.Until(f, "the background runner finishes", func() bool { return b.must(b.service.GetOperation(ctx, op)).State.Finished() })
		b.drain(3)
		equal(f, "ineligible", fmt.Sprint(b.preview(replayAll).Ineligible), "[{quarantined: the replay limit of 1 is reached 3}]")
	})
}

func TestBulkReplayHoldsRowsAndReadsArchives(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_events")
		archives, err := archive.NewDir(f.TempDir(), archive.Config{Source: "shop"})
		f.check(err)
		b.service = b.newService(ops.ServiceConfig{Archive: archives})
		b.add(8, 2)
		f.untilExpired(time.Second)
		ids := map[string]string{}
		for _, d := range b.drain(8) {
			ids[d.payload] = d.id
		}

		op := b.start(ops.PreviewRequest{Verb: ops.VerbReplay, IDs: []string{"3", "4"}}, ops.StartRequest{})
		cleaner := f.cleaner(f.store, ops.Config{Policy: ops.Policy{Archive: archives}})
		equal(f, "deleted during the operation", f.run(cleaner, nil).Deleted, 8-batch)
		b.must(b.service.CancelOperation(f.Context(), bulkRequester, op))
		equal(f, "deleted afterward", f.run(cleaner, nil).Deleted, batch)

		equal(f, "older events", b.preview(ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, Where: "until:1h"}).Events, 0)
		request := ops.PreviewRequest{Verb: ops.VerbReplay, FromArchive: true, Where: "key:k0 since:1h"}
		b.perform(request, 4)
		for i, d := range b.drain(4) {
			equal(f, "payload", d.payload, fmt.Sprint(2*i+1))
			equal(f, "event ID", d.id, ids[d.payload])
		}
		equal(f, "copies of archived events", f.count("outbox_operation_items where archived is not null"), 0)
	})
}

func TestCleanupKeepsAnEventUntilItsRedriveHasTheOutcome(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "outbox_events")
		b.addFailed(1, 1)
		op := b.start(redriveAll, ops.StartRequest{})

		// The runner stops after the release, before it can observe the delivery.
		ctx, stop := context.WithCancel(f.Context())
		defer stop()
		runner, err := ops.NewRunner(b.service, ops.RunnerConfig{LeaseTTL: time.Hour, Progress: func(op ops.Operation) {
			if op.Progress.Released > 0 {
				stop()
			}
		}})
		f.check(err)
		if _, err := runner.RunOperation(ctx, op.ID); !errors.Is(err, context.Canceled) {
			f.Fatalf("the run ended with %v, want it to be canceled", err)
		}
		equal(f, "released", f.count("outbox_operation_items where state = 'released'"), 1)

		cleaner := f.cleaner(f.store, ops.Config{})
		otherJob := f.cleaner(f.store, ops.Config{Job: "without operations"})
		testkit.Until(f, "the event expires", func() bool {
			r, err := otherJob.RunOnce(f.Context(), ops.RunOptions{DryRun: true})
			f.check(err)
			return r.Deleted == 1
		})
		equal(f, "deleted before the outcome is recorded", f.run(cleaner, nil).Deleted, 0)
		b.runTo(op.ID, ops.OperationDone, ops.OperationProgress{Succeeded: 1})
		equal(f, "deleted afterward", f.run(cleaner, nil).Deleted, 1)
	})
}

func TestCleanupWithoutBulkTables(t *testing.T) {
	b := newSQLiteBulk(t)
	b.add(3, 3)
	b.untilExpired(time.Second)
	b.exec(`drop table outbox_operations`)
	cleaner := b.cleaner(b.store, ops.Config{})
	if r, err := cleaner.RunOnce(t.Context(), ops.RunOptions{}); err == nil || r.Deleted != 0 {
		t.Fatalf("cleanup could not read the operations, but returned %+v, %v", r, err)
	}
	b.exec(`delete from outbox_migrations where version >= 5`)
	if r, err := cleaner.RunOnce(t.Context(), ops.RunOptions{}); !errors.Is(err, migrate.ErrOlder) || r.Deleted != 0 {
		t.Fatalf("cleanup on an old schema returned %+v, %v", r, err)
	}
}
