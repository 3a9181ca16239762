package inspect

import (
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/internal/cli/output"
	"github.com/outrider-dev/outrider/internal/cli/selection"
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
		f.Next = t.Complete(f.Next, registered...)
	}
	return reasons
}

func reasonText(f ops.Finding) string {
	if f.Destination == "" {
		return output.Line(f.Message, 1000)
	}
	return output.Line(f.Destination, 80) + ": " + output.Line(f.Message, 1000)
}

func writeReasons(w io.Writer, reasons []ops.Finding) {
	for _, f := range reasons {
		fix := output.RemedyCommand.ReplaceAllStringFunc(output.Line(f.Fix, 4000), func(command string) string { // so that each can be copied
			if command, more := strings.CutSuffix(command, ";"); more {
				return command + "\n      "
			}
			return command
		})
		fmt.Fprintf(w, "%s\n  fix: %s\n", reasonText(f), fix)
	}
	if len(reasons) > 0 {
		fmt.Fprintln(w)
	}
}
