package ops_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

// quotes reports whether any account of a row, or of the operations, has its error text.
func (b *bulkFixture) quotes(row string) bool {
	b.Helper()
	ctx := b.Context()
	event, _ := b.service.Event(ctx, ops.EventRequest{ID: row}) // it can be deleted
	trace, _ := b.service.Trace(ctx, ops.DiagnosisRequest{ID: row})
	text, err := json.Marshal([]any{event, trace})
	b.check(err)
	return strings.Contains(string(text), "mismatch") ||
		b.count(`outbox_operation_items where row_id = '`+row+`' and (error like '%mismatch%' or detail like '%mismatch%')`) > 0
}

// discardAfterEdit leaves row 1 DISCARDED and row 2 FAILED, with their errors in operation items.
func (b *bulkFixture) discardAfterEdit() {
	b.addFailed(2, 2)
	b.reject(anyPayload)
	edit := b.start(ops.PreviewRequest{Verb: ops.VerbEdit, IDs: []string{"1"}, Payload: []byte("7")}, ops.StartRequest{})
	b.runTo(edit.ID, ops.OperationDone, ops.OperationProgress{Failed: 1})
	b.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, Where: `row:1 cause:"schema mismatch"`}, 1)
	b.preview(redriveAll)
	equal(b.fixture, "the error is stored", b.quotes("1"), true)
}

func (b *bulkFixture) wantErrorRemoved() {
	b.Helper()
	equal(b.fixture, "the error of row 1 remains", b.quotes("1"), false)
	equal(b.fixture, "edited payloads", b.count(`outbox_operations where payload is not null`), 0)
	equal(b.fixture, "operations that quote the error", b.count(`outbox_operations where details like '%mismatch%'`), 0)
	equal(b.fixture, "audit entries that quote the error", b.count(`outbox_audit where details like '%mismatch%'`), 0)
	equal(b.fixture, "items with the error of the FAILED event", b.count(`outbox_operation_items where error like '%mismatch%'`), 1)
}

func TestRetentionRemovesErrorText(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		table  string
		policy ops.Policy
	}{
		"erase":        {"outbox_events", ops.Policy{Payloads: time.Second, Published: time.Hour}},
		"delete":       {"outbox_events", ops.Policy{Discarded: time.Second}},
		"erase a task": {"outbox_tasks", ops.Policy{Payloads: time.Second, Published: time.Hour}},
	} {
		t.Run(name, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				f.Parallel()
				b := newBulk(f, c.table)
				b.discardAfterEdit()
				cleaner := f.cleaner(b.events, ops.Config{Job: c.table, Policy: c.policy})
				testkit.Until(f, "the event expires", func() bool {
					r := f.run(cleaner, nil)
					return r.Erased+r.Deleted > 0
				})
				b.wantErrorRemoved()
			})
		})
	}
}

// Applications, workers and "delivered: delete" remove rows without a Cleaner.
func TestRunnerRemovesErrorTextOfDeletedEvents(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		b := newBulk(f, "adopted")
		b.discardAfterEdit()
		f.exec(`delete from adopted where id = 1`)
		stop := f.background(func(ctx context.Context) { b.runner(b.service).Run(ctx) })
		testkit.Until(f, "the copies are removed", func() bool {
			return f.count(`outbox_operation_items where error like '%mismatch%'`) == 1 && f.count(`outbox_operations where payload is not null`) == 0
		})
		stop()
	})
}
