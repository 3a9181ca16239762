package query

import (
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// setSnooze sets TaskDetails.Snooze of an entry of outbox_tasks that is complete otherwise.
func setSnooze(e *store.Entry, status *rowStatus) {
	var snooze store.Snooze
	switch line, _ := state.CutSnoozeLine(status.task.errors.String); {
	case !isUndelivered(e.State) && e.State != store.Scheduled:
		return
	case line != nil && line.Failures == e.Attempts:
		snooze = line.Snooze
	case e.State != store.InHand && e.Attempts == 0 && !status.lastError.Valid && status.claimedAt.Valid:
		snooze.LastAt = timeOf(status.claimedAt) // only a snooze ends a claim without an attempt or an error, and keeps its time
	default:
		return
	}
	if snooze.LastAt.Before(e.WaitingSince()) { // the task has since been replayed or replaced
		return
	}
	e.Task.Snooze = &snooze
	if e.Class != state.ClassDeferred { // a snooze keeps other errors, but overwrites their time
		e.LastFailure = time.Time{}
	}
}
