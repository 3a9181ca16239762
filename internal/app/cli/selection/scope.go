package selection

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// Scope is what a command's arguments tell about its tables. A command that reads runs on every
// table that they permit. Any other command runs on the one table that they identify, as does one
// with a cursor or a hash, which belongs to one table.
type Scope struct {
	Reads bool
	// PerSource omits the tasks, because the result for the events includes them.
	PerSource bool
	// Stored reports that the output has the copies' own row IDs, as with --source NAME.copies.
	Stored bool

	Destination, Event, Operation string
	// Finished reports that the command changes published, excluded or discarded events.
	Finished bool
}

// scoped is the scope of a command, with the selection of its flags.
type scoped struct {
	Scope
	base *Table
}

// FilterScope has the destination and the event of a filter that names exactly one.
func FilterScope(where string) Scope {
	f, _ := filter.Parse(where) // the command reports the error
	s := Scope{Destination: f.Params(time.Time{}).Destination}
	if ids, _ := f.IDs(); len(ids) == 1 {
		s.Event = ids[0]
	}
	return s
}

// candidates applies what is known without a query.
func (s scoped) candidates(all []*sourceTable) []*sourceTable {
	// With --source, a change by ID needs --tasks to reach a task.
	noTasks := s.PerSource || s.base.Source != "" && s.Event != "" && !s.Reads
	serving := slices.DeleteFunc(slices.Clone(all), func(t *sourceTable) bool { return !slices.Contains(t.destinations, s.Destination) })
	if len(serving) > 0 {
		return serving
	}
	// A destination that is not configured can still be registered in any of them.
	return slices.DeleteFunc(slices.Clone(all), func(t *sourceTable) bool { return noTasks && t.Secondary() })
}

// identify returns the table that has the command's operation or event. If none has, the command
// reports that for the events of the only source.
func (s scoped) identify(tables, all []*sourceTable) (*sourceTable, error) {
	if len(tables) == 1 {
		return tables[0], nil
	}
	var found []tableMatch
	var unreadable error
	for _, t := range tables {
		switch m, err := s.search(t, all); {
		case err != nil && unreadable == nil:
			unreadable = fmt.Errorf("%s: %w", t, err)
		case m != nil && s.Operation != "", // these IDs are random
			m != nil && s.base.DB != "" && unreadable == nil: // with --db, an event takes precedence over a task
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
	case s.Operation+s.Event != "":
		return nil, fmt.Errorf("%q not found in any source (%s)", s.Operation+s.Event, strings.Join(sources, ", "))
	}
	return nil, command.Usagef("there are several sources: select one with --source (%s)", strings.Join(sources, ", "))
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
func (s scoped) search(t *sourceTable, all []*sourceTable) (m *tableMatch, err error) {
	if s.Operation+s.Event == "" {
		return nil, nil
	}
	one := s.narrow(t, all)
	events, err := Query(one, func(q Service, ctx context.Context, id string) ([]ops.EventDetail, error) {
		if s.Operation == "" {
			return q.Lookup(ctx, id)
		}
		_, err := q.GetOperation(ctx, ops.OperationRequest{ID: s.Operation})
		return nil, err
	}, s.Event)
	if err == nil && len(events) == 0 && s.Operation == "" && t.IsTasks() {
		if _, err := Query(one, Service.Batch, ops.BatchRequest{Then: s.Event}); err == nil { // the task still follows its batch
			return &tableMatch{table: t, choices: []string{"--tasks"}}, nil
		}
	}
	switch {
	case errors.Is(err, ops.ErrNotFound), errors.Is(err, ops.ErrNoOpsTables), err == nil && s.Operation == "" && len(events) == 0:
		return nil, nil
	case err != nil:
		return nil, output.WithRunnableHint(err, one.HintFlags)
	}
	m = &tableMatch{table: t}
	for _, d := range events {
		for _, e := range d.Destinations {
			finished := slices.Contains([]store.State{store.Published, store.Discarded, store.Excluded}, output.StateOf(e))
			m.changes = m.changes || finished == s.Finished
			choice := output.Option("destination", e.Destination)
			if t.Secondary() {
				choice = " --tasks"
			}
			if one.Source != s.base.Source {
				choice += output.Option("source", one.Source)
			}
			m.choices = append(m.choices, fmt.Sprintf("%s (%s, %s)", choice[1:], output.Line(e.Type, 40), output.DisplayState(e)))
		}
	}
	return m, nil
}

// decide refuses an ID that has several meanings. A row and its copies are one event, so their states can decide.
func (s scoped) decide(found []tableMatch) (*sourceTable, error) {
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
	return nil, outrider.WithHint(command.Usagef("ID %q is ambiguous; nothing was changed", s.Event), "add one of: "+strings.Join(choices, "; "))
}
