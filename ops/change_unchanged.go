package ops

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// auditRequested is the outcome of a skip that has asked a worker to cancel its task.
const auditRequested = "cancel_requested"

// handleUnchanged deals with what a change by ID has left unfinished. It requests the cancellation
// of a running task, and reports an event that is still scheduled.
func (c directChange) handleUnchanged(ctx context.Context, policy OperationPolicy, result ChangeResult) (ChangeResult, error) {
	if c.ID == "" {
		return result, nil
	}
	entries, err := c.unfinishedByID(ctx)
	if err != nil {
		return result, err
	}
	for _, e := range entries {
		switch {
		case staysScheduled(e):
			return result, outrider.WithHint(
				errorf(ErrConflict, "event %s is still scheduled for destination %s: %s", c.ID, e.Destination, whyStillScheduled(e)),
				"to see what it waits for: "+rowCommand("explain", c.ID))
		case c.verb != VerbDiscard || e.Task == nil || e.State != store.InHand:
		case cancelRequested(e):
			result.CancelRequested++
		default:
			requested, err := c.requestCancel(ctx, policy, e, result.Audited)
			if result.CancelRequested += requested; err != nil {
				return result, err
			}
		}
	}
	return result, nil
}

// requestCancel returns 0 if the task has ended meanwhile.
func (c directChange) requestCancel(ctx context.Context, policy OperationPolicy, e store.Entry, audited bool) (int, error) {
	p := store.ApplyParams{Action: store.RequestCancel, Destination: e.Destination, Rows: []string{e.Row}, Holds: holdsEntries([]store.Entry{e})}
	changed, err := c.service.cfg.store.Apply(ctx, p, func(ctx context.Context, tx outrider.Execer, changed []string) error {
		if !audited || len(changed) == 0 {
			return nil
		}
		if err := c.admit(ctx, tx, policy, 1); err != nil {
			return err
		}
		record := c.describe(e.Destination, []store.Entry{e}, changed)
		record.Outcome = auditRequested
		return c.service.Append(ctx, tx, c.by, record)
	})
	return len(changed), unsupportedAsConflict(err)
}

// unsupportedAsConflict gives a kind to the error of a table that cannot store a change.
func unsupportedAsConflict(err error) error {
	if errors.Is(err, errors.ErrUnsupported) {
		return errorf(ErrConflict, "%w", err)
	}
	return err
}

// staysScheduled reports whether an event waits for its time.
func staysScheduled(e store.Entry) bool {
	return e.Task == nil && e.State == store.Scheduled && e.DueIn > 0
}

// unrecordedSchedule is the reason why a store has left a scheduled event unchanged.
const unrecordedSchedule = "the store cannot record the change until a relay has read the event, which requires a running relay and an unblocked key"

func whyStillScheduled(e store.Entry) string {
	const imminent = 10 * time.Second
	switch {
	case e.Reason == store.ReasonMinAge:
		return "it is younger than the mapping's min_age"
	case e.DueIn < imminent:
		return "it is about to be sent"
	}
	return unrecordedSchedule
}
