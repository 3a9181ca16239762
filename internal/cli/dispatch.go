package cli

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
)

// tableCommand is a command that works on a database or a server.
type tableCommand interface {
	// Selection returns the command's flags that select its tables.
	Selection() selection
	// Run can be called for several tables. A result can accompany an error.
	Run(*selectedTable) (*result, error)
}

// scopedCommand is a command whose arguments can identify its tables. Any other receives all that its flags select.
type scopedCommand interface{ Scope() scope }

// runOnTables finds the tables of a command, and runs it on them.
func runOnTables(a *app, c tableCommand) (*result, error) {
	t := &selectedTable{app: a, selection: c.Selection()}
	if _, ok := c.(interface{ acceptsServer() }); ok {
		t.useLauncher()
	}
	s := scoped{base: t}
	arguments, hasScope := c.(scopedCommand)
	if hasScope {
		s.scope = arguments.Scope()
	}
	s.destination = cmp.Or(a.destination, s.destination)
	named := t.Tasks || strings.HasSuffix(t.Source, config.CopiesSuffix)
	searches := hasScope && (s.reads || s.destination+s.event+s.operation != "")
	switch {
	case named && t.Copies:
		return nil, usagef("--copies cannot be used with --tasks or --source NAME.copies")
	case named, !searches && !t.Copies:
		return t.run(c.Run)
	}
	all, err := s.tables()
	switch {
	case t.Copies && err == nil && len(all) == 0:
		return nil, usagef("--copies requires --config or --server, and an adopted table with several destinations")
	case t.Copies && err != nil, errors.Is(err, context.DeadlineExceeded), errors.As(err, new(*dbcheck.Obstacle)):
		return nil, exitFor(err)
	case len(all) == 0:
		return t.run(c.Run) // reports the error after any in its arguments
	case !hasScope && len(all) == 1:
		t.Source, t.Copies = all[0].Name, false
		return t.run(c.Run)
	}
	tables := s.candidates(all)
	if s.reads && len(tables) > 1 {
		return s.readAll(c, tables, all)
	}
	found, err := s.identify(tables, all)
	if err != nil {
		return nil, exitFor(err)
	}
	return s.narrow(found, all).run(c.Run)
}

// run calls a command, and makes the hint of its error select the table.
func (t *selectedTable) run(f func(*selectedTable) (*result, error)) (*result, error) {
	r, err := f(t)
	return r, withRunnableHint(err, t.hintFlags)
}
