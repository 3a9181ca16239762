package selection

import (
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/app/drivers"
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
func (s scoped) tables() (tables []*sourceTable, err error) {
	if s.base.Remote() {
		tables, err = s.base.remoteTables()
	} else {
		tables, err = s.configuredTables()
	}
	return slices.DeleteFunc(tables, func(t *sourceTable) bool {
		return s.base.Source != "" && s.base.Source != t.origin() || s.base.Copies && !t.isCopies()
	}), err
}

func (s scoped) configuredTables() (tables []*sourceTable, err error) {
	c, err := s.base.load()
	if err != nil {
		return nil, err
	}
	sources, err := s.withTaskTables(c.Sources)
	for _, src := range sources {
		t := &sourceTable{Source: src}
		if src.IsTasks() && s.base.File != "" { // with --db, a destination of the events can have any name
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
func (s scoped) withTaskTables(sources []config.Source) ([]config.Source, error) {
	if s.base.File != "" || s.base.Tasks || s.Stored || !s.Reads && s.Event+s.Operation == "" {
		return s.base.Config.WithTaskTables(sources...), nil
	}
	tasks := sources[0].TaskTable()
	_, err := WithSourceService(s.base, tasks, CanInspect, func(local *ops.Service) (ops.SourceStatus, error) { return ReadBacklog(s.base.Ctx, local) })
	switch obstacle, blocked := errors.AsType[*dbcheck.Obstacle](err); {
	case blocked && obstacle.Code == dbcheck.Unreachable:
		return nil, err
	case err != nil && !blocked: // the command reports a locked table
		return sources, nil
	case s.Reads && errors.Is(drivers.CheckTables(s.base.Ctx, sources[0]), migrate.ErrMissing):
		return []config.Source{tasks}, nil
	}
	return []config.Source{sources[0], tasks}, nil
}

// remoteTables includes a task table if a worker has polled it, because a server does not list its workers.
func (t *Table) remoteTables() (tables []*sourceTable, err error) {
	info, err := t.Info()
	read := func(found *sourceTable) (status ops.SourceStatus, err error) {
		status, err = t.remoteStatus(found.Name, found.Secondary())
		for _, d := range status.Destinations {
			found.destinations = append(found.destinations, d.Name)
		}
		return status, err
	}
	for _, name := range info.Sources {
		events := &sourceTable{Source: config.Source{Name: name}}
		if t.Source != "" && t.Source != events.origin() {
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

// narrow returns the selection of one table, which is among all.
func (s scoped) narrow(found *sourceTable, all []*sourceTable) *Table {
	t := *s.base
	if slices.ContainsFunc(all, func(other *sourceTable) bool { return other.origin() != found.origin() }) {
		t.Source = found.origin()
	}
	t.Tasks, t.Copies = found.Secondary(), found.isCopies()
	t.SharesIDs = t.DB == "" && !t.Tasks && !t.Copies && slices.ContainsFunc(all, func(other *sourceTable) bool { return other != found && other.origin() == found.origin() })
	if s.Stored && t.Copies {
		t.Source, t.Copies = found.Name, false
	}
	t.chosen, t.HintFlags = found, t.Args()
	return &t
}

// ReadableTables returns the sources that the flags select, each followed by its task table if it has one.
func (t *Table) ReadableTables() ([]config.Source, error) {
	sources, err := t.NamedSources()
	switch {
	case err != nil:
		return nil, err
	case t.Remote():
		return t.withRemoteTasks(sources), nil
	}
	return scoped{Scope{Reads: true}, t}.withTaskTables(sources)
}
