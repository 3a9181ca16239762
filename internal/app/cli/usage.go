package cli

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/embedded"
)

// usage prints a mistake in the call.
func usage(a *command.Invocation, args []string, err error) int {
	if outrider.Hint(err) == "" {
		name := "outrider"
		var p *kong.ParseError
		switch {
		case a.Command != "":
			name = a.Command
		case errors.As(err, &p) && p.Context != nil && p.Context.Selected() != nil:
			name = p.Context.Selected().FullPath()
		}
		hint := name + " --help"
		if p != nil && p.Context != nil && strings.HasPrefix(err.Error(), "unexpected argument ") {
			if names := commandsOf(p.Context.Selected(), p.Context.Model.Node); names != "" {
				err = errors.New(strings.Replace(err.Error(), "unexpected argument", "unknown command", 1))
				hint = "available commands: " + names + "; see " + hint
			}
		}
		if needsFileBesideLauncher(err) {
			hint = "this command does not run through the application; " + embedded.CurrentLauncher().FileAdvice() + ", and add -c outrider.yaml"
		}
		if m := noValue.FindStringSubmatch(err.Error()); m != nil {
			err = fmt.Errorf("%s requires a value", m[1])
		}
		if dash := dashed(args, err); dash != "" {
			err = fmt.Errorf("unknown flag %s", dash)
			hint = "to pass an argument that starts with -, put it last, after --: " + name + " [flags] -- " + output.Quote(dash)
		}
		err = outrider.WithHint(err, hint)
	}
	return a.Fail(err, command.ExitUsage)
}

// commandsOf names the commands that can follow; "" if none can.
func commandsOf(n, top *kong.Node) string {
	if n == nil {
		n = top
	}
	var names []string
	for _, c := range n.Children {
		if c.Type == kong.CommandNode && !c.Hidden {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

// noValue is what the parser says of a flag at the end of the line.
var noValue = regexp.MustCompile(`^(--[\w-]+): expected \w+ value but got "EOL"`)

// dashed is the argument that was taken for a flag, if it can have been meant as
// an id: no flag of ours begins with a digit.
func dashed(args []string, err error) string {
	if !strings.Contains(err.Error(), "unknown flag") {
		return ""
	}
	for _, arg := range args {
		if len(arg) > 1 && arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9' {
			return arg
		}
	}
	return ""
}

// needsFileBesideLauncher reports whether a launcher has run a command that lacks a database or a file of its own.
func needsFileBesideLauncher(err error) bool {
	return embedded.CurrentLauncher() != "" && (strings.HasPrefix(err.Error(), "no database specified") || strings.HasPrefix(err.Error(), "missing flags: --config"))
}
