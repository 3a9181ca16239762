package ops

import (
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/store"
)

// taskStateText replaces the text of stateReason for the states in which tasks differ from events.
// It is empty for the others.
func taskStateText(e store.Entry) string {
	t := newTaskDetails(e)
	switch {
	case t == nil, e.Reason == store.ReasonClaimNeverExpires:
		return ""
	case e.State == store.Published && e.Delivery == store.DeliveryConfirmed:
		return "Its handler reported success."
	case e.State == store.Published:
		return "It is finished, but whether it ran is not recorded."
	case e.State == store.Discarded:
		return "It was canceled." + lastErrorText(e)
	case t.Superseded:
		return "It will not be retried automatically. A newer task has taken its unique key, so a redrive skips it unless you select it by its ID." + lastErrorText(e)
	case e.State == store.Failed && t.UniqueKey != "" && !t.KeyFreed:
		return "It will not be retried automatically, and no other task with its type and unique key is added." + lastErrorText(e)
	case e.State == store.Pending && hasRun(e):
		return "It is due, and waits for a worker." + snoozeSentence(t) + lastErrorText(e)
	case e.State == store.Pending:
		return "It is due, and waits for a worker. If this persists, check the backlog and the workers' limits."
	case e.State != store.InHand && t.Snooze != nil:
		return "Its next run is due " + dueText(e) + "." + snoozeSentence(t) + lastErrorText(e)
	case e.State != store.InHand:
		return ""
	}
	text := "A worker"
	if t.Worker != "" {
		text = "Worker " + t.Worker
	}
	text += " has claimed it"
	if attempt := t.AttemptText(); attempt != "" {
		text += " for attempt " + attempt
	}
	if claimExpired(e) {
		text += ", but the claim expired " + words.Relative(e.Task.ClaimedAt.Add(e.Task.StuckAfter)) + " without an outcome. A worker takes it over when its slots and limits allow."
	} else {
		text += ", and has not recorded the outcome yet."
	}
	if cancelRequested(e) {
		text += " Its cancellation was requested " + words.Relative(t.CancelRequestedAt) +
			". It is canceled when its handler has ended, unless its worker receives a success."
	}
	if t.Replaced {
		text += " The application has replaced it, so it runs once more afterward."
	}
	return text + snoozeSentence(t) + lastErrorText(e)
}

// hasRun reports whether a task has an error, an interruption or a snooze to show.
func hasRun(e store.Entry) bool {
	return e.Task != nil && (hasError(&e) || snoozes(&e)) || cause.Interruption(e.Class, e.Message) != ""
}
