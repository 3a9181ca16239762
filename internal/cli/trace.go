package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

type traceCmd struct{ eventSelection }

func (c *traceCmd) Run(t *selectedTable) (*result, error) {
	r, err := runQuery(t, service.Trace, c.request())
	if err != nil {
		return nil, err
	}
	return t.result(r, func(w io.Writer) {
		for _, item := range r.Traces {
			c.writeHeading(t, w, item.EventID, item.Row, item.Type)
			writeTrace(w, item)
		}
	}, t.rowCommand("show", c.ID)), nil
}

func writeTrace(w io.Writer, t ops.EventTrace) {
	if t.Traceparent != "" {
		fmt.Fprintln(w, "traceparent", line(t.Traceparent, 100))
	}
	rows := [][]string{{"TIME", "DESTINATION", "STEP", "DETAIL"}}
	for _, s := range t.Steps {
		if len(s.Receipts) > 0 {
			s.Text += "; receipts: " + strings.Join(s.Receipts, ", ")
		}
		rows = append(rows, []string{stamp(s.At), line(cmp.Or(s.Destination, "-"), 80), s.Kind, line(s.Text, 1000)})
	}
	table(w, rows...)
	writeDiagnosisNotes(w, t.Notes)
}

func writeDiagnosisNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(w, "note:", line(note, 500))
	}
}
