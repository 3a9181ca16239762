package operate

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/ops"
)

func addTallies(f *output.FieldList, name string, tallies []ops.Tally) {
	groups := make([]string, len(tallies))
	for i, t := range tallies {
		groups[i] = fmt.Sprintf("%s (%d)", cmp.Or(t.Name, "none"), t.Events)
	}
	f.Add(name, strings.Join(groups, ", "))
}

func addSelection(f *output.FieldList, s ops.Selection) {
	f.Add("filter", s.Where)
	f.Add("archives", strings.Join(s.Archives, ", "))
	shown := min(len(s.MatchingArchives), 20)
	for _, name := range s.MatchingArchives[:shown] {
		if slices.Contains(s.UnrecordedArchives, name) {
			name += " (not recorded)"
		}
		f.Add("found in", name)
	}
	if more := len(s.MatchingArchives) - shown; more > 0 {
		f.Add("found in", fmt.Sprintf("%d more, which -o json lists", more))
	}
	addCoverage(f, s)
	f.Add("new target", s.Target)
	f.Add("effect", s.Effect)
	f.Add("effect", s.Writes)
	f.Add("new payload SHA-256", s.PayloadSHA256)
	f.Add("selected", fmt.Sprintf("%d, with %s", s.Events, output.Plural(int(s.Keys), "key", "keys")))
	addTallies(f, "not eligible", s.Ineligible)
	addTallies(f, "destinations", s.ByDestination)
	addTallies(f, "types", s.ByType)
	addTallies(f, "earlier delivery", s.ByDelivery)
	addTallies(f, "resend", s.ByVerdict)
	for _, t := range s.Warnings {
		f.Rows = append(f.Rows, []string{"warning:", fmt.Sprintf("%d of %d: %s", t.Events, s.Events, output.Line(t.Name, 1000))})
	}
	addTallies(f, "in the inbox", s.InInbox)
	if s.Inbox != "" {
		f.Rows = append(f.Rows, []string{"inbox:", output.Line(s.Inbox, 1000)})
	}
	f.Add("order", s.Order)
	addTallies(f, "error classes", s.ByClass)
	f.AddBounds(s.FromRow, s.ToRow, s.Oldest, s.Newest, output.When)
}

// addCoverage adds what keeps a replay from covering its whole range.
func addCoverage(f *output.FieldList, s ops.Selection) {
	warn := func(applies bool, text string) {
		if applies {
			f.Rows = append(f.Rows, []string{"warning:", output.Line(text, 1000)})
		}
	}
	warn(len(s.UnrecordedArchives) > 0, fmt.Sprintf("this database has not recorded %d of these archives, so another database may have written them", len(s.UnrecordedArchives)))
	warn(s.InTable, "the table also has matching events; to select those, repeat the command without --from-archive")
	warn(s.InArchives, "archives may also have matching events; to select those, repeat the command with --from-archive")
	warn(!s.RemovedUntil.IsZero(), "matching events that were created until "+s.RemovedUntil.UTC().Format(time.RFC3339)+" may have been removed, and are in no archive")
	warn(s.MissingPrivilege != "", s.MissingPrivilege)
}

func writeOperationPreview(w io.Writer, p ops.Preview) {
	writeUnmatchedIDs(w, p.Unmatched)
	var f output.FieldList
	f.Add("preview of", string(p.Verb))
	addSelection(&f, p.Selection)
	if p.Token == "" {
		output.Table(w, f.Rows...)
		fmt.Fprintln(w, "nothing is eligible, so there is no token")
		return
	}
	f.Add("duration", fmt.Sprintf("about %s at up to %g/s", output.Age(time.Duration(p.EstimatedSeconds*float64(time.Second))), p.Rate))
	if p.NeedsApproval {
		f.Add("approval", "required from a second person")
	}
	if p.RecentEvents > 0 {
		f.Add("your last hour", fmt.Sprintf("%d requested, which count toward the approval threshold", p.RecentEvents))
	}
	f.Add("must wait for", strings.Join(p.Conflicts, ", "))
	f.AddTime("expires", p.ExpiresAt)
	output.Table(w, f.Rows...)
	samples := [][]string{{"ROW", "DESTINATION", "TYPE", "KEY", "ERROR", "PAYLOAD"}}
	for _, s := range p.Samples {
		samples = append(samples, []string{output.Line(s.Row, 40), output.Line(s.Destination, 63), output.Line(s.Type, 30), output.Line(cmp.Or(s.UniqueKey, s.Key), 30), output.Line(cause.Display(s.Error), 40), output.Line(s.Payload, 40)})
	}
	fmt.Fprintln(w)
	output.Table(w, samples...)
	effect := "nothing was sent or changed, but the selection is stored until the preview expires"
	if p.FromArchive {
		effect = "nothing was sent, but the selected payloads are stored in the database until the preview expires"
	}
	fmt.Fprintf(w, "\ndry run: %s\ntoken: %s\n", effect, p.Token)
}

func operationProgress(op ops.Operation) string {
	p := op.Progress
	return fmt.Sprintf("%d of %d succeeded, %d failed, %d skipped, %d in progress, %d queued",
		p.Succeeded, op.Events, p.Failed, p.Skipped, p.Released, p.Queued)
}

func writeOperation(w io.Writer, op ops.Operation) {
	var f output.FieldList
	f.Add("operation", fmt.Sprintf("%s (%s)", op.ID, op.Verb))
	f.Add("state", op.Status())
	f.Add("stopped by", op.StoppedBy)
	f.Add("stopped because", op.StopReason)
	f.Add("progress", operationProgress(op))
	addSelection(&f, op.Selection)
	f.Add("rate", fmt.Sprintf("%g/s", op.Rate))
	f.Add("reason", op.Reason)
	f.Add("ticket", op.Ticket)
	f.Add("requested by", op.RequestedBy)
	f.Add("approved by", op.ApprovedBy)
	if op.State.Runnable() {
		f.Add("runner", cmp.Or(op.Runner, "none yet; without a daemon, use ops resume to run it"))
	}
	f.AddTime("started", op.StartedAt)
	f.AddTime("finished", op.FinishedAt)
	output.Table(w, f.Rows...)
}

func writeOperations(w io.Writer, operations []ops.Operation) {
	if len(operations) == 0 {
		fmt.Fprintln(w, "no operations")
		return
	}
	rows := [][]string{{"ID", "VERB", "STATE", "SUCCEEDED", "FAILED", "CREATED", "BY", "REASON"}}
	for _, op := range operations {
		rows = append(rows, []string{op.ID, string(op.Verb), op.Status(), fmt.Sprintf("%d/%d", op.Progress.Succeeded, op.Events),
			fmt.Sprint(op.Progress.Failed), output.When(op.CreatedAt), output.Line(op.RequestedBy, 30), output.Line(op.Reason, 50)})
	}
	output.Table(w, rows...)
}

func writeOperationItems(w io.Writer, items []ops.OperationItem) {
	rows := [][]string{{"ROW", "EVENT ID", "DESTINATION", "RESULT", "DETAIL"}}
	for _, i := range items {
		rows = append(rows, []string{output.Line(i.Row, 40), output.Line(i.EventID, 64), output.Line(i.Destination, 63), string(i.State), output.Line(i.Detail, 80)})
	}
	output.Table(w, rows...)
}

// commandOf returns the command that starts operations with this verb.
func commandOf(verb ops.Verb) ops.Verb {
	if verb == ops.VerbEdit || verb == ops.VerbReroute {
		return ops.VerbRedrive
	}
	return verb
}

func operationResult(t *selection.Table, op ops.Operation) *output.Result {
	t.TranslateBounds(&op.Selection)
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
	return t.Result(op, func(w io.Writer) { writeOperation(w, op) }, next+t.Args())
}
