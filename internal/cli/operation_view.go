package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/ops"
)

func addTallies(f *fieldList, name string, tallies []ops.Tally) {
	groups := make([]string, len(tallies))
	for i, t := range tallies {
		groups[i] = fmt.Sprintf("%s (%d)", cmp.Or(t.Name, "none"), t.Events)
	}
	f.add(name, strings.Join(groups, ", "))
}

func addSelection(f *fieldList, s ops.Selection) {
	f.add("filter", s.Where)
	f.add("archives", strings.Join(s.Archives, ", "))
	f.add("new target", s.Target)
	f.add("effect", s.Effect)
	f.add("effect", s.Writes)
	f.add("new payload SHA-256", s.PayloadSHA256)
	f.add("selected", fmt.Sprintf("%d, with %s", s.Events, plural(int(s.Keys), "key", "keys")))
	addTallies(f, "not eligible", s.Ineligible)
	addTallies(f, "destinations", s.ByDestination)
	addTallies(f, "types", s.ByType)
	addTallies(f, "earlier delivery", s.ByDelivery)
	addTallies(f, "resend", s.ByVerdict)
	for _, t := range s.Warnings {
		f.rows = append(f.rows, []string{"warning:", fmt.Sprintf("%d of %d: %s", t.Events, s.Events, line(t.Name, 1000))})
	}
	f.add("order", s.Order)
	addTallies(f, "error classes", s.ByClass)
	f.addBounds(s.FromRow, s.ToRow, s.Oldest, s.Newest)
}

func writeOperationPreview(w io.Writer, p ops.Preview) {
	writeUnmatchedIDs(w, p.Unmatched)
	var f fieldList
	f.add("preview of", string(p.Verb))
	addSelection(&f, p.Selection)
	if p.Token == "" {
		table(w, f.rows...)
		fmt.Fprintln(w, "nothing is eligible, so there is no token")
		return
	}
	f.add("duration", fmt.Sprintf("about %s at up to %g/s", age(time.Duration(p.EstimatedSeconds*float64(time.Second))), p.Rate))
	if p.NeedsApproval {
		f.add("approval", "required from a second person")
	}
	if p.RecentEvents > 0 {
		f.add("your last hour", fmt.Sprintf("%d requested, which count toward the approval threshold", p.RecentEvents))
	}
	f.add("must wait for", strings.Join(p.Conflicts, ", "))
	f.addTime("valid until", p.ExpiresAt)
	table(w, f.rows...)
	samples := [][]string{{"ROW", "DESTINATION", "TYPE", "KEY", "ERROR", "PAYLOAD"}}
	for _, s := range p.Samples {
		samples = append(samples, []string{line(s.Row, 40), line(s.Destination, 63), line(s.Type, 30), line(s.Key, 30), line(cause.Display(s.Error), 40), line(s.Payload, 40)})
	}
	fmt.Fprintln(w)
	table(w, samples...)
	fmt.Fprintf(w, "\ndry run: nothing was changed\ntoken: %s\n", p.Token)
}

func operationProgress(op ops.Operation) string {
	p := op.Progress
	return fmt.Sprintf("%d of %d succeeded, %d failed, %d skipped, %d in progress, %d queued",
		p.Succeeded, op.Events, p.Failed, p.Skipped, p.Released, p.Queued)
}

func writeOperation(w io.Writer, op ops.Operation) {
	var f fieldList
	f.add("operation", fmt.Sprintf("%s (%s)", op.ID, op.Verb))
	f.add("state", string(op.State))
	f.add("stopped by", op.StoppedBy)
	f.add("stopped because", op.StopReason)
	f.add("progress", operationProgress(op))
	addSelection(&f, op.Selection)
	f.add("rate", fmt.Sprintf("%g/s", op.Rate))
	f.add("reason", op.Reason)
	f.add("ticket", op.Ticket)
	f.add("requested by", op.RequestedBy)
	f.add("approved by", op.ApprovedBy)
	if op.State.Runnable() {
		f.add("runner", cmp.Or(op.Runner, "none yet; without a daemon, use ops resume to run it"))
	}
	f.addTime("started", op.StartedAt)
	f.addTime("finished", op.FinishedAt)
	table(w, f.rows...)
}

func writeOperations(w io.Writer, operations []ops.Operation) {
	if len(operations) == 0 {
		fmt.Fprintln(w, "no operations")
		return
	}
	rows := [][]string{{"ID", "VERB", "STATE", "SUCCEEDED", "FAILED", "CREATED", "BY", "REASON"}}
	for _, op := range operations {
		rows = append(rows, []string{op.ID, string(op.Verb), string(op.State), fmt.Sprintf("%d/%d", op.Progress.Succeeded, op.Events),
			fmt.Sprint(op.Progress.Failed), stamp(op.CreatedAt), line(op.RequestedBy, 30), line(op.Reason, 50)})
	}
	table(w, rows...)
}

func writeOperationItems(w io.Writer, items []ops.OperationItem) {
	rows := [][]string{{"ROW", "EVENT ID", "DESTINATION", "RESULT", "DETAIL"}}
	for _, i := range items {
		rows = append(rows, []string{line(i.Row, 40), line(i.EventID, 64), line(i.Destination, 63), string(i.State), line(i.Detail, 80)})
	}
	table(w, rows...)
}

// commandOf returns the command that starts operations with this verb.
func commandOf(verb ops.Verb) ops.Verb {
	if verb == ops.VerbEdit || verb == ops.VerbReroute {
		return ops.VerbRedrive
	}
	return verb
}

func operationResult(t *selectedTable, op ops.Operation) *result {
	t.translateBounds(&op.Selection)
	next := "outrider audit list --operation " + op.ID
	switch {
	case op.State == ops.OperationPreviewed:
		next = fmt.Sprintf("outrider %s --token %s --reason TEXT", commandOf(op.Verb), op.ID)
	case op.State == ops.OperationAwaitingApproval:
		next = "outrider ops approve " + op.ID
	case op.State.Runnable() && op.Runner != "":
		next = "outrider ops show " + op.ID
	case !op.State.Finished():
		next = "outrider ops resume " + op.ID
	case op.Progress.Failed > 0:
		next = "outrider ops show " + op.ID + " --items failed"
	case op.Progress.Skipped > 0:
		next = "outrider ops show " + op.ID + " --items skipped"
	}
	return t.result(op, func(w io.Writer) { writeOperation(w, op) }, next+t.args())
}
