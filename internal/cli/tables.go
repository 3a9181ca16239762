package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/daemon/worker"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

// sourceTable is the events of a source, its tasks, or the copies of its adopted table.
type sourceTable struct {
	config.Source // of a server, only the name
	destinations  []string
	// copyRows remembers the results of copyService.find.
	copyRows map[string][]string
}

// origin is the name of the source in the configuration file.
func (t *sourceTable) origin() string { return strings.TrimSuffix(t.Name, config.CopiesSuffix) }

func (t *sourceTable) isCopies() bool { return t.origin() != t.Name }

func (t *sourceTable) String() string {
	if t.IsTasks() {
		return "source " + t.Name + ", tasks"
	}
	if len(t.destinations) == 0 {
		return "source " + t.origin()
	}
	return "source " + t.origin() + ", " + strings.Join(t.destinations, ", ")
}

// tables returns the tables that the flags permit. The events of a source precede its other tables.
func (s scope) tables(a *app) (tables []*sourceTable, err error) {
	if s.remote(a) {
		tables, err = s.remoteTables(a)
	} else {
		tables, err = s.configuredTables(a)
	}
	return slices.DeleteFunc(tables, func(t *sourceTable) bool {
		return s.Source != "" && s.Source != t.origin() || s.Copies && !t.isCopies()
	}), err
}

func (s scope) configuredTables(a *app) (tables []*sourceTable, err error) {
	c, err := s.config(a)
	if err != nil {
		return nil, err
	}
	sources, err := s.withTaskTables(a, c.Sources)
	for _, src := range sources {
		t := &sourceTable{Source: src}
		if src.IsTasks() && s.DB == "" { // with --db, a destination of the events can have any name
			t.destinations = []string{worker.SharedQueue}
			for _, w := range c.WorkersOf(src.Name) {
				t.destinations = append(t.destinations, w.Name)
			}
		} else {
			for _, d := range c.DestinationsOf(src.Name) {
				t.destinations = append(t.destinations, d.Name)
			}
		}
		tables = append(tables, t)
	}
	return tables, err
}

// withTaskTables is config.Config.WithTaskTables. With --db, which configures no workers, it adds
// a task table that the role can read. Only a command that reads omits a missing event table,
// because the ID in a change could be that of an adopted table.
func (s scope) withTaskTables(a *app, sources []config.Source) ([]config.Source, error) {
	if s.DB == "" || s.Tasks || s.stored || !s.reads && s.event+s.operation == "" {
		return a.config.WithTaskTables(sources...), nil
	}
	tasks := sources[0].TaskTable()
	err := withSourceService(a, tasks, canInspect, func(local *ops.Service) error {
		_, err := readBacklog(a.ctx, local)
		return err
	})
	switch obstacle, blocked := errors.AsType[*dbcheck.Obstacle](err); {
	case blocked && obstacle.Code == dbcheck.Unreachable:
		return nil, err
	case err != nil && !blocked: // the command reports a locked table
		return sources, nil
	case s.reads && errors.Is(drivers.CheckTables(a.ctx, sources[0]), migrate.ErrMissing):
		return []config.Source{tasks}, nil
	}
	return []config.Source{sources[0], tasks}, nil
}

// remoteTables includes a task table if a worker has polled it, because a server does not list its workers.
func (s *selection) remoteTables(a *app) (tables []*sourceTable, err error) {
	info, err := s.info(a)
	read := func(t *sourceTable) (status ops.SourceStatus, err error) {
		ctx, cancel := context.WithTimeout(a.ctx, openTimeout)
		defer cancel()
		err = s.call(t.Name, t.Secondary(), func(c *admin.Client) (err error) {
			status, err = readBacklog(ctx, c)
			return err
		})
		for _, d := range status.Destinations {
			t.destinations = append(t.destinations, d.Name)
		}
		return status, err
	}
	for _, name := range info.Sources {
		events := &sourceTable{Source: config.Source{Name: name}}
		if s.Source != "" && s.Source != events.origin() {
			continue
		}
		tables = append(tables, events)
		if status, err := read(events); err != nil || status.Tasks || events.isCopies() { // the command reports the error
			continue
		}
		tasks := &sourceTable{Source: events.TaskTable()}
		if _, err := read(tasks); err == nil && len(tasks.destinations) > 0 { // most sources have no task table
			tables = append(tables, tasks)
		}
	}
	return tables, err
}

// use makes t, which is one of all, the table of the command.
func (s scope) use(a *app, t *sourceTable, all []*sourceTable) {
	if slices.ContainsFunc(all, func(other *sourceTable) bool { return other.origin() != t.origin() }) {
		s.Source = t.origin()
	}
	s.Tasks, s.Copies = t.Secondary(), t.isCopies()
	s.sharesIDs = s.DB == "" && !s.Tasks && !s.Copies && slices.ContainsFunc(all, func(other *sourceTable) bool { return other != t && other.origin() == t.origin() })
	if s.stored && s.Copies {
		s.Source, s.Copies = t.Name, false
	}
	a.table, a.flags = t, s.flags()
}
