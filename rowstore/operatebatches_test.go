package rowstore_test

import (
	"context"
	"errors"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func TestRedriveCancelsTheFailureTask(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		fail := func() string { return k.run("charge", withFailureHandler(declined, true)).Row }
		k.add(1, "42")
		row := fail()
		k.redrive(1, store.Target{Rows: []string{row}})
		k.expectNone("charge.failed")

		fail()
		running := take(k.T, k.worker, "charge.failed")
		k.redrive(0, store.Target{ID: row})
		noError(k.T, k.worker.End(k.Context(), running, declined))
		k.redrive(1, store.Target{Rows: []string{running.Row, row}})
		k.expectNone("charge.failed")

		details, err := k.store.(store.Inspector).Show(k.Context(), row)
		noError(k.T, err)
		if got, want := *details[0].Entries[0].Task.FailureTask, (store.FailureTask{Row: running.Row, Phase: store.PhaseCanceled, HasRun: true}); got != want {
			k.Fatalf("the failure task is %+v, want %+v", got, want)
		}
	})
}

func TestEndBatchCommitsWithItsRecord(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		k.addBatch("up", "", members("a")...)
		batches, errAudit := k.store.(store.BatchOperator), errors.New("no audit entry")
		err := batches.EndBatch(k.Context(), "up", func(store.Batch) error { return nil }, func(context.Context, outrider.Execer) error { return errAudit })
		open, _, listErr := batches.UnendedBatches(k.Context())
		if !errors.Is(err, errAudit) || listErr != nil || len(open) != 1 || open[0].WaitsFor != store.PhasePending {
			k.Fatalf("after %v, the open batches are %+v: %v", err, open, listErr)
		}
	})
}
