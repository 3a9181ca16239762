package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/ops"
)

// eventSelection selects one event.
type eventSelection struct {
	selection
	ID          string `arg:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Destination string `placeholder:"NAME" help:"Only this destination."`
}

func (s *eventSelection) Scope() scope { return scope{reads: true, event: s.ID} }

func (s *eventSelection) request() ops.DiagnosisRequest {
	return ops.DiagnosisRequest{ID: s.ID, Destination: s.Destination}
}

func (s *eventSelection) writeHeading(t *selectedTable, w io.Writer, id, row, eventType string) {
	fmt.Fprintln(w, line(fmt.Sprintf("%s %s, row %s, type %s", t.noun(), id, row, eventType), 400))
}

type explainCmd struct{ eventSelection }

func (c *explainCmd) Run(t *selectedTable) (*result, error) {
	r, err := runQuery(t, service.Explain, c.request())
	if err != nil {
		return nil, err
	}
	return t.result(r, func(w io.Writer) {
		for i, x := range r.Explanations {
			if i == 0 || r.Explanations[i-1].Event.Row != x.Event.Row {
				c.writeHeading(t, w, x.Event.EventID, x.Event.Row, x.Event.Type)
			}
			writeExplanation(w, x, t.args())
		}
		writeDiagnosisNotes(w, r.Notes)
	}, c.next(t, r)), nil
}

func writeExplanation(w io.Writer, x ops.Explanation, flags string) {
	state := displayState(x.Event)
	if x.Event.Attempts > 0 {
		state += " after " + plural(x.Event.Attempts, "failed attempt", "failed attempts")
	}
	fmt.Fprintf(w, "%s: %s\n", line(cmp.Or(x.Event.Destination, "(no destination yet)"), 255), state)
	var rows [][]string
	for _, r := range x.Reasons {
		rows = append(rows, []string{"  why", line(withFlags(r.Text, flags), 1500)})
	}
	if x.Advice.Text != "" {
		rows = append(rows, []string{"  advice", x.Advice.Text})
	}
	table(w, append(rows, verdictRows(x.Event, x.Resend)...)...)
}

func (c *explainCmd) next(t *selectedTable, r ops.Explanations) string {
	for _, x := range r.Explanations {
		if x.Next != "" && x.Event.Destination == "" {
			return t.complete(x.Next)
		} else if x.Next != "" {
			return t.complete(x.Next, x.Event.Destination)
		}
	}
	return t.rowCommand("trace", c.ID)
}
