// Package cli parses the command line, runs one command and prints its result.
//
// The commands are in the packages setup, migration, serve, inspect, operate and retention. A command
// that uses a database receives its table from package selection. Every command returns an
// output.Result. All tests are in this package and call Run, so that only one test binary links the drivers.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/drivers"
)

// Run runs the command line and returns the exit code.
func Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	a := &command.Invocation{Ctx: ctx, In: in, Printer: output.Printer{Out: out, Err: errOut}, Open: drivers.OpenInspector}
	return run(a, args) //nolint:contextcheck // commands use a.ctx
}

// exit is how kong ends after it has printed help.
type exit int

func run(a *command.Invocation, args []string) (code int) {
	a.Redact = output.RedactArguments(args)
	a.JSON = asksForJSON(args)
	var c commands
	parser, err := newParser(&c, a, args)
	if err != nil {
		return a.Fail(err, command.ExitFailed)
	}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case exit:
			code = int(r)
		default:
			panic(r)
		}
	}()
	switch {
	case len(args) == 0:
		args = []string{"--help"}
	case args[0] == "help": // as other programs have it
		args = append(slices.Clone(args[1:]), "--help")
	}
	k, err := parser.Parse(args)
	if err != nil {
		return usage(a, args, err)
	}
	a.JSON = c.Output == "json"
	a.Command = k.Selected().FullPath()
	a.Given, a.Destination = map[string]bool{}, namedDestination(k.Selected())
	for _, p := range k.Path {
		if p.Flag != nil && !p.Resolved {
			recordFlag(a, p.Flag)
		}
	}
	a.Advises = slices.Contains([]string{"outrider status", "outrider doctor", "outrider failures", "outrider explain", "outrider top"}, a.Command)
	r, err := runParsed(a, k)
	if err = cmp.Or(a.Print(r), err); err != nil {
		var u *command.UsageError
		var e *command.ExitError
		switch {
		case errors.As(err, &u):
			return usage(a, args, err)
		case errors.As(err, &e) && e.Err == nil:
			return e.Code // and all is said
		case errors.As(err, &e) && e.Code != 0:
			return a.Fail(err, e.Code)
		}
		return a.Fail(err, command.ExitFailed)
	}
	return command.ExitOK
}

// recordFlag notes a flag of the command line. Repeating one is not an error, because
// scripts override their defaults that way.
func recordFlag(a *command.Invocation, f *kong.Flag) {
	if a.Given[f.Name] && !f.IsCumulative() && !f.IsBool() && !a.JSON {
		fmt.Fprintf(a.Err, "warning: --%s is repeated; only its last value is used\n", f.Name)
	}
	a.Given[f.Name] = true
}

// asksForJSON finds out before anything is parsed, for errors of the parser.
func asksForJSON(args []string) bool {
	for i, arg := range args {
		switch {
		case arg == "--":
			return false
		case arg == "-o" || arg == "--output":
			if i+1 < len(args) && args[i+1] == "json" {
				return true
			}
		case arg == "-ojson" || arg == "-o=json" || arg == "--output=json":
			return true
		}
	}
	return false
}

// namedDestination returns the value of the command's flag or argument for a destination, or "".
func namedDestination(node *kong.Node) string {
	values := slices.Clone(node.Positional)
	for _, f := range node.Flags {
		values = append(values, f.Value)
	}
	for _, v := range values {
		if name, ok := v.Target.Interface().(string); ok && v.Name == "destination" {
			return name
		}
	}
	return ""
}

// runParsed runs the parsed command. A result can accompany an error.
func runParsed(a *command.Invocation, k *kong.Context) (*output.Result, error) {
	switch c := k.Selected().Target.Addr().Interface().(type) {
	case selection.Command:
		return selection.Run(a, c)
	case *completeCmd:
		return nil, c.complete(a, k)
	case interface {
		Run(*command.Invocation) (*output.Result, error)
	}:
		return c.Run(a)
	}
	return nil, fmt.Errorf("%s is not implemented", a.Command)
}
