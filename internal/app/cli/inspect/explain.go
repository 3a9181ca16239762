package inspect

import (
	"cmp"
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// eventSelection selects one event.
type eventSelection struct {
	selection.Flags
	ID          string `arg:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Destination string `placeholder:"NAME" help:"Only this destination."`
}

func (s *eventSelection) Scope() selection.Scope { return selection.Scope{Reads: true, Event: s.ID} }

func (s *eventSelection) request() ops.DiagnosisRequest {
	return ops.DiagnosisRequest{ID: s.ID, Destination: s.Destination}
}

func writeHeading(t *selection.Table, w io.Writer, id, row, eventType string) {
	heading := fmt.Sprintf("%s %s, row %s", t.Noun(), id, row)
	if eventType != "" {
		heading += ", type " + eventType
	}
	fmt.Fprintln(w, output.Line(heading, 400))
}

// Explain is the command explain.
type Explain struct {
	selection.Flags
	ID          string `arg:"" optional:"" help:"Event ID or row ID. Put -- before an ID that starts with a hyphen."`
	Destination string `placeholder:"NAME" help:"Only this destination."`
	Batch       string `placeholder:"NAME" help:"Explain what this batch of tasks waits for, instead of an ID."`
}

func (c *Explain) Scope() selection.Scope { return selection.Scope{Reads: c.ID != "", Event: c.ID} }

func (c *Explain) Run(t *selection.Table) (*output.Result, error) {
	switch {
	case c.Batch != "" && (c.ID+c.Destination != "" || t.Copies):
		return nil, command.Usagef("--batch cannot be used with an ID, --destination or --copies")
	case c.Batch != "":
		return c.explainBatch(t)
	case c.ID == "":
		return nil, command.Usagef("no event specified: give an ID, or --batch NAME")
	}
	r, err := selection.Query(t, selection.Service.Explain, ops.DiagnosisRequest{ID: c.ID, Destination: c.Destination})
	if err != nil {
		return nil, err
	}
	if len(r.Explanations) == 0 && r.Batch != nil {
		return followerResult(t, r, r.Batch), nil
	}
	return t.Result(r, func(w io.Writer) {
		for i, x := range r.Explanations {
			if i == 0 || r.Explanations[i-1].Event.Row != x.Event.Row {
				writeHeading(t, w, x.Event.EventID, x.Event.Row, x.Event.Type)
			}
			writeExplanation(w, x, t.Args())
		}
		writeBatch(w, r.Batch, t.Args())
		writeDiagnosisNotes(w, r.Notes)
	}, c.next(t, r)), nil
}

func (c *Explain) explainBatch(t *selection.Table) (*output.Result, error) {
	t.Tasks = true
	t.HintFlags = t.Args()
	b, err := selection.Query(t, selection.Service.Batch, ops.BatchRequest{Name: c.Batch})
	if err != nil {
		return nil, err
	}
	return t.Result(batchView{b}, func(w io.Writer) { writeBatch(w, &b, t.Args()) }, t.Complete(b.Next)), nil
}

func writeExplanation(w io.Writer, x ops.Explanation, flags string) {
	state := output.DisplayState(x.Event)
	if x.Event.Attempts > 0 {
		state += " after " + output.Plural(x.Event.Attempts, "failed attempt", "failed attempts")
	}
	fmt.Fprintf(w, "%s: %s\n", output.Line(cmp.Or(x.Event.Destination, "(no destination yet)"), 255), state)
	var rows [][]string
	for _, r := range x.Reasons {
		rows = append(rows, []string{"  why", output.Line(output.WithFlags(r.Text, flags), 1500)})
	}
	if x.Advice.Text != "" {
		rows = append(rows, []string{"  advice", x.Advice.Text})
	}
	output.Table(w, append(rows, verdictRows(x.Event, x.Resend)...)...)
}

func (c *Explain) next(t *selection.Table, r ops.Explanations) string {
	for _, x := range r.Explanations {
		if x.Next != "" && x.Event.Destination == "" {
			return t.Complete(x.Next)
		} else if x.Next != "" {
			return t.Complete(x.Next, x.Event.Destination)
		}
	}
	return t.RowCommand("trace", c.ID)
}
