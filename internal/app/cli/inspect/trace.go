package inspect

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// Trace is the command trace.
type Trace struct{ eventSelection }

func (c *Trace) Run(t *selection.Table) (*output.Result, error) {
	r, err := selection.Query(t, selection.Service.Trace, c.request())
	if err != nil {
		return nil, err
	}
	return t.Result(r, func(w io.Writer) {
		for _, item := range r.Traces {
			writeHeading(t, w, item.EventID, item.Row, item.Type)
			writeTrace(w, item)
		}
	}, t.RowCommand("show", c.ID)), nil
}

func writeTrace(w io.Writer, t ops.EventTrace) {
	if t.Traceparent != "" {
		fmt.Fprintln(w, "traceparent", output.Line(t.Traceparent, 100))
	}
	rows := [][]string{{"TIME", "DESTINATION", "STEP", "DETAIL"}}
	for _, s := range t.Steps {
		if len(s.Receipts) > 0 {
			s.Text += "; receipts: " + strings.Join(slices.Compact(s.Receipts), ", ")
		}
		rows = append(rows, []string{output.Stamp(s.At), output.Line(cmp.Or(s.Destination, "-"), 80), s.Kind, output.Line(s.Text, 1000)})
	}
	output.Table(w, rows...)
	writeDiagnosisNotes(w, t.Notes)
}

func writeDiagnosisNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(w, "note:", output.Line(note, 500))
	}
}
