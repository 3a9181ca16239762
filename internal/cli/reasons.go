package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// diagnose returns the diagnosis of the selected table, with commands that can be run as they are.
func diagnose(t *selectedTable, o ops.Overview) []ops.Finding {
	var registered []string
	for _, d := range o.Status.Destinations {
		registered = append(registered, d.Name)
	}
	reasons := o.Reasons()
	for i := range reasons {
		f := &reasons[i]
		if f.Fix = withFlags(f.Fix, t.args()); f.Next == ops.RunCommand {
			f.Fix = strings.Replace(f.Fix, f.Next, t.runCommand(registered), 1)
		}
		f.Next = t.complete(f.Next, registered...)
	}
	return reasons
}

func reasonText(f ops.Finding) string {
	if f.Destination == "" {
		return line(f.Message, 1000)
	}
	return line(f.Destination, 80) + ": " + line(f.Message, 1000)
}

func writeReasons(w io.Writer, reasons []ops.Finding) {
	for _, f := range reasons {
		fix := remedyCommand.ReplaceAllStringFunc(line(f.Fix, 4000), func(command string) string { // so that each can be copied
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
