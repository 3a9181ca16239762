package selection

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
)

// Command is a command that works on a database or a server.
type Command interface {
	// Selection returns the command's flags that select its tables.
	Selection() Flags
	// Run can be called for several tables. A result can accompany an error.
	Run(*Table) (*output.Result, error)
}

// scopedCommand is a command whose arguments can identify its tables. Any other receives all that its flags select.
type scopedCommand interface{ Scope() Scope }

// Run finds the tables of a command, and runs it on them.
func Run(a *command.Invocation, c Command) (*output.Result, error) {
	t := &Table{Invocation: a, Flags: c.Selection()}
	if _, ok := c.(interface{ acceptsServer() }); ok {
		t.useLauncher()
	}
	s := scoped{base: t}
	arguments, hasScope := c.(scopedCommand)
	if hasScope {
		s.Scope = arguments.Scope()
	}
	s.Destination = cmp.Or(a.Destination, s.Destination)
	named := t.Tasks || strings.HasSuffix(t.Source, config.CopiesSuffix)
	searches := hasScope && (s.Reads || s.Destination+s.Event+s.Operation != "")
	switch {
	case named && t.Copies:
		return nil, command.Usagef("--copies cannot be used with --tasks or --source NAME.copies")
	case named, !searches && !t.Copies:
		return t.run(c.Run)
	}
	all, err := s.tables()
	switch {
	case t.Copies && err == nil && len(all) == 0:
		return nil, command.Usagef("--copies requires --config or --server, and an adopted table with several destinations")
	case t.Copies && err != nil, errors.Is(err, context.DeadlineExceeded), errors.As(err, new(*dbcheck.Obstacle)):
		return nil, command.ExitFor(err)
	case len(all) == 0:
		return t.run(c.Run) // reports the error after any in its arguments
	case !hasScope && len(all) == 1:
		t.Source, t.Copies = all[0].Name, false
		return t.run(c.Run)
	}
	tables := s.candidates(all)
	if s.Reads && len(tables) > 1 {
		return s.readAll(c, tables, all)
	}
	found, err := s.identify(tables, all)
	if err != nil {
		return nil, command.ExitFor(err)
	}
	return s.narrow(found, all).run(c.Run)
}

// run calls a command, and makes the hint of its error select the table.
func (t *Table) run(f func(*Table) (*output.Result, error)) (*output.Result, error) {
	r, err := f(t)
	return r, output.WithRunnableHint(err, t.HintFlags)
}
