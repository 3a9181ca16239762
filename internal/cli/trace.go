package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

type traceCmd struct{ eventSelection }

func (c *traceCmd) Run(a *app) error {
	r, err := runQuery(a, &c.selection, service.Trace, c.request())
	if err != nil {
		return err
	}
	return a.print(r, func(w io.Writer) {
		for _, t := range r.Traces {
			c.writeHeading(w, t.EventID, t.Row, t.Type)
			writeTrace(w, t)
		}
	}, c.rowCommand("show", c.ID))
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
