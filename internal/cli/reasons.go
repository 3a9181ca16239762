package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/outrider-dev/outrider/ops"
)

// remedyCommand matches a command that follows a colon, up to an unquoted semicolon. Its second
// group has the arguments that follow --.
var remedyCommand = regexp.MustCompile(
	`(: outrider (?:failures|list|show|doctor|retry|resume|retire|replay|redrive|discard|restore)\b(?:'[^']*'|\\'|[^';])*?)( -- (?:'[^']*'|\\'|[^';])*)?(;|$)`)

// withFlags completes the commands in a fix with the flags that select its table.
func withFlags(fix, flags string) string {
	return runnable(remedyCommand.ReplaceAllString(fix, "${1}"+strings.ReplaceAll(flags, "$", "$$")+"${2}${3}"), flags)
}

// command completes a command from package ops. registered lists the table's destinations.
func (s *selection) command(next string, registered ...string) string {
	if next == ops.RunCommand {
		return s.runCommand(registered)
	}
	return printable(strings.TrimPrefix(withFlags(": "+next, s.flags()), ": "))
}

// reasons returns the diagnosis of the selected table, with commands that can be run as they are.
func (s *selection) reasons(o ops.Overview) []ops.Finding {
	var registered []string
	for _, d := range o.Status.Destinations {
		registered = append(registered, d.Name)
	}
	reasons := o.Reasons()
	for i := range reasons {
		f := &reasons[i]
		if f.Fix = withFlags(f.Fix, s.flags()); f.Next == ops.RunCommand {
			f.Fix = strings.Replace(f.Fix, f.Next, s.runCommand(registered), 1)
		}
		f.Next = s.command(f.Next, registered...)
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
