package adopt

import (
	"cmp"
	"slices"
	"strings"
)

// notes describe the state that the relay stores outside the table, and how it fences its writes.
func (rv *review) notes() []string {
	t := rv.mapping
	if rv.report.Tasks {
		return rv.taskNotes()
	}
	var missing []string
	for _, x := range [][2]string{{t.Attempts, "attempts"}, {t.Error, "error"}, {t.NextAttempt, "next_attempt"}, {t.ClaimedBy, "claimed_by"}, {t.ClaimedAt, "claimed_at"}} {
		if x[0] == "" {
			missing = append(missing, x[1])
		}
	}
	var notes []string
	if len(missing) > 0 {
		notes = append(notes, "The mapping has no column for "+strings.Join(missing, ", ")+". The relay stores this state in outbox_row_exceptions and outbox_row_claims.")
	}
	renews, fence := "expires_at in outbox_row_relays", "the row is still pending"
	if t.ClaimedAt != "" {
		renews += " and " + t.ClaimedAt
	}
	switch {
	case t.ClaimedBy != "":
		fence = t.ClaimedBy + " still identifies that lease"
	case t.Status != nil && t.Status.Publishing != "":
		fence = t.Status.Column + " is still " + t.Status.Publishing
	case t.Version != "":
		fence = t.Version + " is unchanged"
	}
	return append(notes, "During delivery, the relay renews "+renews+". It records the result only if it still holds its lease in outbox_row_leases and "+fence+".")
}

// taskNotes describe how a worker claims rows and records results.
func (rv *review) taskNotes() []string {
	t := rv.mapping
	note := "Claims are not renewed, so a task must finish within stuck_after."
	if t.ClaimedBy != "" {
		note = "While a task runs, the worker renews " + t.ClaimedAt + "."
	}
	note += " The worker records the result only if " + cmp.Or(t.ClaimedBy, t.Version, t.ClaimedAt, "the status") + " has not changed since the claim."
	if t.NextAttempt == "" && t.ClaimedAt != "" {
		note += " The retry delay is measured from " + t.ClaimedAt + "."
	}
	return append([]string{note}, rv.finishedTaskNotes()...)
}

// finishedTaskNotes name what a scheduler often writes at the end of a task, and this mapping does not.
func (rv *review) finishedTaskNotes() (notes []string) {
	t := rv.mapping
	kept := slices.DeleteFunc([]string{t.ClaimedAt, t.ClaimedBy}, func(name string) bool {
		return name == "" || t.OnFailure[name] != "" && (t.OnDelivery[name] != "" || t.Delivered == "delete")
	})
	if len(kept) > 0 {
		notes = append(notes, "A finished task can keep its "+strings.Join(kept, " and ")+", so the application must read the status to know whether it is running. "+
			`To clear a column, set it to "NULL" in on_delivery and on_failure.`)
	}
	if t.PublishedAt != "" && t.OnFailure[t.PublishedAt] == "" {
		notes = append(notes, "The worker sets "+t.PublishedAt+" only for a completed task. To set it for a failed one too, add it to on_failure.")
	}
	return notes
}
