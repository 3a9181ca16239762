package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/filter"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// scope is what a command's arguments tell about its tables. A command that reads runs on every
// table that they permit. Any other command runs on the one table that they identify.
type scope struct {
	*selection
	reads bool
	// perSource omits the tasks, because the result for the events includes them.
	perSource bool
	// stored reports that the output has the copies' own row IDs, as with --source NAME.copies.
	stored bool

	destination, event, operation string
	// finished reports that the command changes published, excluded or discarded events.
	finished bool
}

func (s *selection) selected() *selection { return s }

// scopeOf returns false for a command that selects its tables itself. A cursor or a hash belongs to one table.
func scopeOf(command any) (scope, bool) {
	switch c := command.(type) {
	case *showCmd:
		return scope{reads: true, event: c.ID}, true
	case *explainCmd:
		return scope{reads: true, event: c.ID}, true
	case *traceCmd:
		return scope{reads: true, event: c.ID}, true
	case *listCmd:
		return scope{reads: c.After == "", destination: filterScope(c.Where).destination}, true
	case *failuresCmd:
		return scope{reads: true, destination: filterScope(c.Where).destination}, true
	case *opsListCmd:
		return scope{reads: c.After == ""}, true
	case *opsShowCmd:
		return scope{operation: c.ID}, true
	case *auditListCmd:
		return scope{reads: c.Cursor == "" && c.Operation == "", operation: c.Operation, perSource: c.Operation == "", stored: true}, true
	case *auditVerifyCmd:
		return scope{reads: c.Head == "", perSource: true, stored: true}, true
	case *archiveListCmd, *archiveVerifyCmd:
		return scope{reads: true, stored: true}, true
	case *retryCmd:
		return scope{event: c.ID}, true
	case *skipCmd:
		return scope{event: c.ID}, true
	case *redriveCmd:
		return c.scope(false), true
	case *discardCmd:
		return c.scope(false), true
	case *restoreCmd:
		return c.scope(true), true
	case *replayCmd:
		return c.scope(true), true
	case interface{ request() ops.OperationRequest }:
		return scope{operation: c.request().ID}, true
	case *pauseCmd, *resumeCmd, *retireCmd:
		return scope{}, true
	}
	return scope{}, false
}

func (c *operationFlags) scope(finished bool) scope {
	s := filterScope(strings.Join(c.Where, " "))
	s.operation, s.finished = c.Token, finished
	return s
}

// filterScope has the destination and the event of a filter that names exactly one.
func filterScope(where string) scope {
	f, _ := filter.Parse(where) // the command reports the error
	s := scope{destination: f.Params(time.Time{}).Destination}
	if ids, _ := f.IDs(); len(ids) == 1 {
		s.event = ids[0]
	}
	return s
}

// runCommand finds the tables of the parsed command, and runs it on them.
func (a *app) runCommand(k *kong.Context) error {
	command := k.Selected().Target.Addr().Interface()
	s, scoped := scopeOf(command)
	run := func() error { return k.Run(a) }
	switch c := command.(type) {
	case interface{ selected() *selection }:
		s.selection = c.selected()
	case *archiveVerifyCmd:
		s.selection = &selection{File: c.File, Source: c.Source, Tasks: c.Tasks}
	default:
		return run()
	}
	if a.destination != "" {
		s.destination = a.destination
	}
	named := s.Tasks || strings.HasSuffix(s.Source, config.CopiesSuffix)
	searches := scoped && (s.reads || s.destination+s.event+s.operation != "")
	switch {
	case named && s.Copies:
		return usagef("--copies cannot be used with --tasks or --source NAME.copies")
	case named, !searches && !s.Copies:
		return run()
	}
	all, err := s.tables(a)
	switch {
	case s.Copies && err == nil && len(all) == 0:
		return usagef("--copies requires --config or --server, and an adopted table with several destinations")
	case s.Copies && err != nil, errors.Is(err, context.DeadlineExceeded), errors.As(err, new(*dbcheck.Obstacle)):
		return exitFor(err)
	case len(all) == 0:
		return run() // reports the error after any in its arguments
	case !scoped && len(all) == 1:
		s.Source, s.Copies = all[0].Name, false
		return run()
	}
	tables := s.candidates(all)
	if s.reads && len(tables) > 1 {
		return s.readAll(a, tables, all, run)
	}
	t, err := s.identify(a, tables, all)
	if err != nil {
		return exitFor(err)
	}
	s.use(a, t, all)
	return run()
}

// candidates applies what is known without a query.
func (s scope) candidates(all []*sourceTable) []*sourceTable {
	// With --source, a change by ID needs --tasks to reach a task.
	noTasks := s.perSource || s.Source != "" && s.event != "" && !s.reads
	serving := slices.DeleteFunc(slices.Clone(all), func(t *sourceTable) bool { return !slices.Contains(t.destinations, s.destination) })
	if len(serving) > 0 {
		return serving
	}
	// A destination that is not configured can still be registered in any of them.
	return slices.DeleteFunc(slices.Clone(all), func(t *sourceTable) bool { return noTasks && t.Secondary() })
}

// identify returns the table that has the command's operation or event. If none has, the command
// reports that for the events of the only source.
func (s scope) identify(a *app, tables, all []*sourceTable) (*sourceTable, error) {
	if len(tables) == 1 {
		return tables[0], nil
	}
	var found []tableMatch
	var unreadable error
	for _, t := range tables {
		switch m, err := s.search(a, t, all); {
		case err != nil && unreadable == nil:
			unreadable = fmt.Errorf("%s: %w", t, err)
		case m != nil && s.operation != "", // these IDs are random
			m != nil && s.DB != "" && unreadable == nil: // with --db, an event takes precedence over a task
			return t, nil
		case m != nil:
			found = append(found, *m)
		}
	}
	if unreadable != nil {
		return nil, unreadable
	}
	if len(found) > 0 {
		return s.decide(found)
	}
	var sources []string
	for _, t := range tables {
		if !slices.Contains(sources, t.origin()) {
			sources = append(sources, t.origin())
		}
	}
	switch {
	case len(sources) == 1:
		return tables[0], nil
	case s.operation+s.event != "":
		return nil, fmt.Errorf("%q not found in any source (%s)", s.operation+s.event, strings.Join(sources, ", "))
	}
	return nil, usagef("there are several sources: select one with --source (%s)", strings.Join(sources, ", "))
}

// tableMatch is a table that has the command's event or operation.
type tableMatch struct {
	table *sourceTable
	// choices are the flags that select the event for each destination.
	choices []string
	// changes reports that the event is in a state to which the command can apply.
	changes bool
}

// search returns nil if the table has no match.
func (s scope) search(a *app, t *sourceTable, all []*sourceTable) (m *tableMatch, err error) {
	if s.operation+s.event == "" {
		return nil, nil
	}
	one := scope{selection: new(*s.selection)}
	one.use(a, t, all)
	events, err := runQuery(a, one.selection, func(q service, ctx context.Context, id string) ([]ops.EventDetail, error) {
		if s.operation == "" {
			return q.Lookup(ctx, id)
		}
		_, err := q.GetOperation(ctx, ops.OperationRequest{ID: s.operation})
		return nil, err
	}, s.event)
	switch {
	case errors.Is(err, ops.ErrNotFound), errors.Is(err, ops.ErrNoOpsTables), err == nil && s.operation == "" && len(events) == 0:
		return nil, nil
	case err != nil:
		return nil, err
	}
	m = &tableMatch{table: t}
	for _, d := range events {
		for _, e := range d.Destinations {
			finished := slices.Contains([]store.State{store.Published, store.Discarded, store.Excluded}, stateOf(e))
			m.changes = m.changes || finished == s.finished
			choice := option("destination", e.Destination)
			if t.Secondary() {
				choice = " --tasks"
			}
			if one.Source != s.Source {
				choice += option("source", one.Source)
			}
			m.choices = append(m.choices, fmt.Sprintf("%s (%s, %s)", choice[1:], line(e.Type, 40), displayState(e)))
		}
	}
	return m, nil
}

// decide refuses an ID that has several meanings. A row and its copies are one event, so their states can decide.
func (s scope) decide(found []tableMatch) (*sourceTable, error) {
	first := found[0].table
	oneEvent := !slices.ContainsFunc(found, func(m tableMatch) bool { return m.table.origin() != first.origin() || m.table.Secondary() })
	changing := slices.DeleteFunc(slices.Clone(found), func(m tableMatch) bool { return !m.changes })
	switch {
	case len(found) == 1, oneEvent && len(changing) == 0:
		return first, nil
	case oneEvent && len(changing) == 1:
		return changing[0].table, nil
	}
	var choices []string
	for _, m := range found {
		choices = append(choices, m.choices...)
	}
	return nil, outrider.WithHint(usagef("ID %q is ambiguous; nothing was changed", s.event), "add one of: "+strings.Join(choices, "; "))
}
