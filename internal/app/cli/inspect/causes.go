package inspect

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// causesView is an ops.CauseReport as part of a command's output.
type causesView struct {
	Causes  []ops.Cause        `json:"causes,omitempty"`
	Unknown []ops.UnknownCause `json:"unknown_causes,omitempty"`

	noWorker bool
}

// viewCauses reports an error as an unknown cause, so that the command prints what it does know.
func viewCauses(report ops.CauseReport, destination string, err error) causesView {
	if err != nil {
		report.Unknown = []ops.UnknownCause{{Destination: destination, Reason: "the current errors cannot be read: " + err.Error(),
			Fix: "correct this error; with --server, the server must have this version"}}
	}
	return causesView{report.Causes, report.Unknown, report.NoWorker}
}

// causesMatching returns the current errors that a filter selects, and none for one that concerns individual events.
func causesMatching(o ops.Overview, where filter.Filter) causesView {
	if !where.Only("destination", "class") {
		return causesView{}
	}
	destination := where.Params(time.Time{}).Destination
	v := viewCauses(o.Causes, destination, o.CausesErr)
	v.Causes = slices.DeleteFunc(slices.Clone(v.Causes), func(c ops.Cause) bool {
		return !where.Match(&store.Entry{Destination: c.Destination, Class: c.Class}, nil, time.Time{})
	})
	v.Unknown = slices.DeleteFunc(slices.Clone(v.Unknown), func(u ops.UnknownCause) bool { return destination != "" && u.Destination != destination })
	return v
}

func (v causesView) writeUnknown(w io.Writer, flags string) {
	for _, u := range v.Unknown {
		fmt.Fprintf(w, "warning: %s; %s\n", output.Line(u.Reason, 500), output.Line(output.Runnable(u.Fix, flags), 1000))
	}
}

// writeDetails prints every cause with its remedy.
func (v causesView) writeDetails(w io.Writer, flags string) {
	for _, c := range v.Causes {
		fmt.Fprintln(w, output.Line(c.Text, 500))
		rows := [][]string{{"  advice", output.Line(c.Advice.Text, 500)}, {"  list", "outrider list" + output.Option("where", c.Where) + flags}}
		label := "  after the repair"
		if !c.IsFailure() {
			label = "  now"
		}
		switch {
		case v.noWorker:
			rows = append(rows, []string{label, "start a worker"})
		case c.Backoff:
			rows = append(rows, []string{label, c.NextCommand() + flags})
		default:
			rows = append(rows, []string{label, "delivery resumes automatically"})
		}
		output.Table(w, rows...)
		fmt.Fprintln(w)
	}
	v.writeUnknown(w, flags)
}

// next returns "" if nothing is failing.
func (v causesView) next(t *selection.Table) string {
	if len(v.Causes) == 0 || v.noWorker {
		return ""
	}
	c := v.Causes[0]
	if c.Backoff && c.Detail != "" && c.IsFailure() { // before the repair, a retry would only use up the attempts of tasks
		return t.RowCommand("show", c.Row)
	}
	return output.Printable(c.NextCommand()) + t.Args()
}
