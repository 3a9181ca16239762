package tasks

import (
	"cmp"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// extraRun is the claim of a task that has no attempts left: it crashed during its last attempt, or is
// pending although it has reached its own limit.
//
// Such a task normally runs once more. A constraint such as attempts <= max_attempts rejects that
// claim, and would do so forever. The task then becomes FAILED in its table, instead of being isolated.
type extraRun struct {
	*claim
	expired bool
}

// extraRuns returns those of some marked claims that exceed their limit.
func extraRuns(claims []*claim, expired bool, workerLimit int) (runs []extraRun) {
	for _, c := range claims {
		limit := c.row.MaxAttempts
		if expired {
			limit = cmp.Or(limit, workerLimit)
		}
		if limit > 0 && c.row.Record.Attempts > limit {
			runs = append(runs, extraRun{c, expired})
		}
	}
	return runs
}

// failRejected marks the tasks as failed whose extra runs were rejected before the transaction restarted,
// and returns them. A task stays rejected if the table refuses that too.
func failRejected(o *state.Outbox, t *state.Tx, runs []extraRun) (failed []extraRun, _ error) {
	for _, run := range runs {
		key := run.row.Key
		if !t.Rejected.Has(key) {
			continue
		}
		delete(t.Rejected.Rows, key)
		outcome := store.Outcome{State: store.Failed, Attempts: run.row.Record.Attempts - 1, Class: string(sink.ClassOther),
			Message: "the task has no attempts left, and the table rejects another"}
		// The restart has released the lock, so the row may have changed.
		where, args := o.Where.Pending+` and `+o.Number(o.Attempts)+` >= ?`, []any{outcome.Attempts}
		if run.expired {
			outcome.Class, outcome.Message = string(sink.ClassWorkerDied), "the worker crashed or its claim expired during the final attempt, and the table rejects another"
			where, args = o.Where.Claimed+` and `+o.Times.Compare(o.ClaimedAt, `<=`, -o.StuckAfter), nil
		}
		change := o.Rows.Change().Fail().Text(o.Error, outcome.Class+": "+outcome.Message)
		before := t.Affected
		if err := o.Rows.Update(t, run.keys(), change, where, args...); err != nil {
			return nil, err
		}
		if !t.Rejected.Has(key) && t.Affected > before {
			failed = append(failed, run)
		}
	}
	return failed, nil
}
