package ops_test

import (
	"slices"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

func TestMaskAppliesToErrorsOfEachStore(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"outbox_events", "outbox_tasks", "adopted"} {
		t.Run(table, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				b := newBulk(f, table)
				b.addFailed(2, 2)
				f.exec(`update ` + table + ` set payload = '{"problem":"Mismatch"}'`)
				b.reject(anyPayload)
				edit := b.start(ops.PreviewRequest{Verb: ops.VerbEdit, IDs: []string{"2"}, Payload: []byte("7")}, ops.StartRequest{})
				b.runTo(edit.ID, ops.OperationDone, ops.OperationProgress{Failed: 1})

				for _, c := range []struct {
					mask             ops.Mask
					original, edited string
				}{
					{ops.Mask{}, "schema mismatch", "schema mismatch"},
					{ops.Mask{All: true}, "[masked]", "[masked]"},
					{ops.Mask{Fields: []string{"problem"}}, "schema [masked]", "[masked]"},
					{ops.Mask{Headers: []string{"authorization"}}, "schema mismatch", "[masked]"},
				} {
					ctx := ops.WithMask(f.Context(), c.mask)
					rows, err := b.service.Rows(ctx, ops.RowsRequest{})
					f.check(err)
					equal(f, "the error of an event", rows.Events[0].Message, c.original)
					equal(f, "the error of an edited event", rows.Events[1].Message, c.edited)
					failures, err := b.service.Failures(ctx, ops.FailuresRequest{Where: ops.FilterTerm("cause", c.original)})
					f.check(err)
					equal(f, "the example of its group", failures.Groups[0].Message, c.original)
				}
			})
		})
	}
}

func TestMaskedTraceListsTheAttemptOfADiscardedRowOnce(t *testing.T) {
	t.Parallel()
	for _, table := range []string{"outbox_events", "outbox_tasks", "adopted"} {
		t.Run(table, func(t *testing.T) {
			eachDatabase(t, func(f *fixture) {
				b := newBulk(f, table)
				b.addFailed(1, 1)
				b.perform(ops.PreviewRequest{Verb: ops.VerbDiscard, All: true}, 1)
				for _, mask := range []ops.Mask{{}, {All: true}, {Fields: []string{"email"}}} {
					traces, err := b.service.Trace(ops.WithMask(f.Context(), mask), ops.DiagnosisRequest{ID: "1"})
					f.check(err)
					if attempts := slices.DeleteFunc(traces.Traces[0].Steps, func(s ops.TraceStep) bool { return s.Kind != "attempt" }); len(attempts) != 1 {
						f.Errorf("with %+v, the attempts are %+v", mask, attempts)
					}
				}
			})
		})
	}
}
