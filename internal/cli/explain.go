package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// eventSelection selects one event.
type eventSelection struct {
	selection
	ID          string `arg:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Destination string `placeholder:"NAME" help:"Only this destination."`
}

func (s *eventSelection) request() ops.DiagnosisRequest {
	return ops.DiagnosisRequest{ID: s.ID, Destination: s.Destination}
}

func (s *eventSelection) writeHeading(w io.Writer, id, row, eventType string) {
	fmt.Fprintln(w, line(fmt.Sprintf("%s %s, row %s, type %s", s.noun(), id, row, eventType), 400))
}

type explainCmd struct{ eventSelection }

func (c *explainCmd) Run(a *app) error {
	r, err := runQuery(a, &c.selection, service.Explain, c.request())
	if err != nil {
		return err
	}
	return a.print(r, func(w io.Writer) {
		for i, x := range r.Explanations {
			if i == 0 || r.Explanations[i-1].Event.Row != x.Event.Row {
				c.writeHeading(w, x.Event.EventID, x.Event.Row, x.Event.Type)
			}
			writeExplanation(w, x)
		}
		writeDiagnosisNotes(w, r.Notes)
	}, c.next(r))
}

func writeExplanation(w io.Writer, x ops.Explanation) {
	state := stateName(x.Event)
	if x.Event.Attempts > 0 {
		state += " after " + plural(x.Event.Attempts, "failed attempt", "failed attempts")
	}
	fmt.Fprintf(w, "%s: %s\n", line(cmp.Or(x.Event.Destination, "(no destination yet)"), 255), state)
	var rows [][]string
	for _, r := range x.Reasons {
		rows = append(rows, []string{"  why", line(r.Text, 1500)})
	}
	if x.Advice.Text != "" {
		rows = append(rows, []string{"  advice", x.Advice.Text})
	}
	table(w, append(rows, verdictRows(x.Event, x.Resend)...)...)
}

func (c *explainCmd) next(r ops.Explanations) string {
	for _, x := range r.Explanations {
		for _, reason := range x.Reasons {
			if command := c.remedy(x, reason.Code); command != "" {
				return command
			}
		}
	}
	return c.rowCommand("trace", c.ID)
}

// remedy returns the command that addresses a reason, if there is one.
func (c *explainCmd) remedy(x ops.Explanation, code string) string {
	e := *cmp.Or(x.Head, &x.Event)
	switch code {
	case "needs_rebase":
		return "outrider rebase --dry-run" + c.flags()
	case "excluded":
		if e.Reason == store.ReasonNotMatched && x.Resend.Verdict != "impossible" {
			return previewOf("replay", e, &c.selection)
		}
	case "paused":
		return c.rowCommand("resume", e.Destination)
	case "no_relay":
		return (&statusCmd{selection: c.selection}).start(e.Destination != "", false)
	case "breaker_open", "unmapped", "gap_limit":
		return "outrider doctor" + c.flags()
	case "failing":
		return "outrider failures" + optionIfSet("where", ops.FilterTerm("destination", e.Destination)) + c.flags()
	case "no_lease", "no_worker", "queued":
		return "outrider status" + c.flags()
	case "failed", "blocked":
		if e.State != "FAILED" || x.Advice.Category == "data" || x.Resend.Verdict == "impossible" {
			return c.rowCommand("show", e.Row)
		}
		return c.redriveCommand(ops.FilterTerm("row", e.Row) + " " + ops.FilterTerm("destination", e.Destination))
	}
	return ""
}
