package operate

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// notOperated says why nothing was to be done: what the event's state is, or
// that there is no such event, key or destination.
func notOperated(ctx context.Context, svc selection.Service, t *selection.Table, which *target) error {
	if err := selection.CheckDestination(ctx, svc, which.Destination); err != nil {
		return err
	}
	if which.Key != "" {
		return outrider.WithHint(fmt.Errorf("no FAILED %s key %q", t.Choose("event blocks", "task has"), which.Key), "outrider list"+output.Option("key", which.Key)+t.Args())
	}
	events, err := svc.Lookup(ctx, which.ID)
	if err != nil {
		return err
	}
	if len(events) == 0 {
		return selection.NoEvent(which.ID, t)
	}
	var states []string
	var first ops.Event // the entry that most needs an operator
	hint := "start a " + t.Processor() + " first, then check: outrider status" + t.Args()
	for _, d := range events {
		for _, e := range d.Destinations {
			if which.Destination != "" && which.Destination != e.Destination {
				continue
			}
			states = append(states, e.Destination+": "+output.Standing(e))
			if len(states) == 1 || over(e) < over(first) {
				first, hint = e, instead(e, t)
			}
		}
	}
	if states == nil {
		states = []string{"no destinations are registered yet"}
	}
	problem := t.Choose("is neither FAILED nor waiting for its next attempt", "was not changed")
	return outrider.WithHint(fmt.Errorf("%s %s %s (%s)", t.Noun(), which.ID, problem, strings.Join(states, "; ")), hint)
}

// over orders how an event stands with its destinations: what is still to be
// sent to one of them counts before what is over with another.
func over(e ops.Event) int {
	switch {
	case output.StateOf(e) == store.Excluded:
		return 4
	case output.StateOf(e) == store.Published:
		return 3
	case output.StateOf(e) == store.Discarded:
		return 2
	case e.BlockedBy == "":
		return 1
	default:
		return 0
	}
}

// instead is what to do about an event that is neither FAILED nor waiting.
func instead(e ops.Event, t *selection.Table) string {
	switch {
	case output.StateOf(e) == store.Excluded && e.Reason == store.ReasonNotMatched:
		return "the destination's match setting filtered the event out; to send it, correct match, reload the relays and run: " + previewOf("replay", e, t)
	case output.StateOf(e) == store.Excluded:
		return "the event was written before the destination started; to send it: " + previewOf("replay", e, t)
	case output.StateOf(e) == store.Published && e.Delivery == store.DeliveryNotRecorded:
		return "the event is finished, but whether it was sent is not recorded; to send it: " + previewOf("replay", e, t)
	case output.StateOf(e) == store.Published:
		return t.Choose("the event is already published; to send it again: "+previewOf("replay", e, t),
			"the task is already complete; to run it again, add it as a new task")
	case output.StateOf(e) == store.Discarded:
		return "the " + t.Noun() + " was already skipped; to make it FAILED again: " + previewOf("restore", e, t)
	case output.StateOf(e) == store.InHand:
		return "a " + t.Processor() + " has claimed it; repeat the command when the attempt has ended, or start a " + t.Processor() + " if none is running: outrider status" + t.Args()
	case output.StateOf(e) == store.Scheduled:
		return t.Choose("the event will be sent at its scheduled time",
			"the task will run at its scheduled time, which this table cannot change")
	case e.Reason == store.ReasonUnmappedStatus:
		return "a row with this status is never processed; to process it, add the value to status.pending in the mapping; " +
			"to leave it and unblock its key, add the value to ignore_status; or change the status of this row in the table"
	case e.Reason == store.ReasonNeedsRebase:
		return "the stored positions are invalid; review the repair: outrider rebase --dry-run" + t.Args()
	case e.Reason == store.ReasonWhere:
		return "the row is not processed or changed while it does not meet the condition in the mapping's where"
	case e.Reason == store.ReasonExpired:
		return "the row has expired; to process it, set a later deadline in the column that the mapping's expires_at names"
	case output.StateOf(e) == store.Unchanged:
		return "the row is not processed while a column in the mapping's except list is set; to process it, clear that column"
	case e.BlockedBy != "":
		return "retry or skip the event that blocks it: outrider show " + output.Quote(e.BlockedBy) + t.Args()
	default:
		return t.Choose("the event is queued for delivery; check that a relay is running: outrider status",
			"the task is queued; check that a worker is running: outrider status") + t.Args()
	}
}

// previewOf returns the command that previews an operation on one entry.
func previewOf(command string, e ops.Event, t *selection.Table) string {
	return "outrider " + command + output.OptionIfSet("where", ops.FilterTerm("id", e.Row)) + t.Choose(output.Option("destination", e.Destination), "") + " --dry-run" + t.Args()
}
