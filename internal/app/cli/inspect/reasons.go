package inspect

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// diagnose returns the diagnosis of the selected table, with commands that can be run as they are.
func diagnose(t *selection.Table, o ops.Overview) []ops.Finding {
	var registered []string
	for _, d := range o.Status.Destinations {
		registered = append(registered, d.Name)
	}
	reasons := o.Reasons()
	for i := range reasons {
		f := &reasons[i]
		if f.Fix = output.WithFlags(f.Fix, t.Args()); f.Next == ops.RunCommand {
			f.Fix = strings.Replace(f.Fix, f.Next, t.RunCommand(registered), 1)
		}
		f.Next, f.Remedy = t.Complete(f.Next, registered...), output.WithFlags(f.Remedy, t.Args())
	}
	return reasons
}

func errorLines(f ops.Finding) (text string) {
	for line := range strings.Lines(f.Errors) {
		text += "  - " + output.Line(line, 600) + "\n"
	}
	return text
}

// writeReasons writes two lines for each cause, and omits its symptoms. next is the command that ends the output.
func writeReasons(w io.Writer, reasons []ops.Finding, next string) {
	causes := slices.DeleteFunc(slices.Clone(reasons), func(f ops.Finding) bool {
		return slices.ContainsFunc(reasons, func(cause ops.Finding) bool { return cause.Code == f.Because })
	})
	for _, f := range causes {
		cause, remedy := f.Brief()
		if f.Next != "" && f.Next != next && !strings.Contains(remedy, ": outrider ") && !strings.HasSuffix(remedy, ";") {
			remedy += "; see: " + f.Next
		}
		fmt.Fprintf(w, "%s\n%s  fix: %s\n", output.Line(cause, 600), errorLines(f), output.Line(remedy, 4000))
	}
	if len(causes) > 0 {
		fmt.Fprintln(w)
	}
}
