package config

import (
	"cmp"
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// ProgramFile is a file whose only source has no address, because an application completes it.
type ProgramFile struct {
	// Tasks reports that the file has a worker, or maps a table without a payload.
	Tasks bool
	// HasRetryDelay reports that the file determines the retry_delay of each task type.
	HasRetryDelay bool

	name    string
	data    []byte
	workers []Worker // stand-ins for those that the application completes
}

// AsProgramFile returns nil for any other file, including a malformed one.
func AsProgramFile(name string, data []byte) *ProgramFile {
	draft, _ := NewDraft(name, data)
	if draft == nil || len(draft.Items("sources")) != 1 {
		return nil
	}
	source := draft.Items("sources")[0]
	if source.Map("postgres").Has("dsn") || source.Map("mysql").Has("dsn") || source.Map("sqlite").Has("path") {
		return nil
	}
	f := &ProgramFile{name: name, data: data, Tasks: source.Has("table") && !source.Map("table").Has("payload") && !draft.Has("destinations")}
	workers := draft.Items("workers")
	f.Tasks = f.Tasks || len(workers) > 0
	f.HasRetryDelay = len(workers) > 0
	for _, w := range workers {
		standIn := standInWorker(w.Text("name"))
		if len(workers) > 1 && !w.Has("types") { // each of several workers needs a type, which only the application knows
			standIn.Types = []TaskType{{Name: "the types of " + standIn.Name}}
		}
		if !w.Has("url") {
			f.workers = append(f.workers, standIn)
		}
		f.HasRetryDelay = f.HasRetryDelay && w.Has("retry_delay") && standIn.Types == nil
	}
	if len(workers) == 0 {
		f.workers = []Worker{standInWorker("")}
	}
	return f
}

// standInWorker returns a worker that passes the checks in place of the application's, and never runs.
func standInWorker(name string) Worker {
	unused := func(context.Context, *store.Task) error { return nil }
	return Worker{Name: cmp.Or(name, "tasks"), Handlers: TaskHandlers{"": unused}, Timeout: time.Second} // within stuck_after
}

// ForReports returns a configuration for commands on the file's tasks in a database. It has
// no workers, because only the application knows their settings.
func (f *ProgramFile) ForReports(db, schema string) (*Config, error) {
	c, err := Program{Source: &ProgramSource{URL: db, Schema: schema}, Workers: f.workers}.Parse(f.name, f.data)
	if err != nil {
		return nil, err
	}
	c.Workers = nil
	c.partial = true
	return c, nil
}

// Partial reports that c lacks the settings that an application adds; see ProgramFile.
func (c *Config) Partial() bool { return c.partial }
