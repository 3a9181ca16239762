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
	// HasRetryDelay reports that the file sets its worker's retry_delay.
	HasRetryDelay bool

	name, worker string
	data         []byte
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
	if workers := draft.Items("workers"); len(workers) > 0 {
		f.Tasks = true
		f.worker = workers[0].Text("name")
		f.HasRetryDelay = workers[0].Has("retry_delay")
	}
	return f
}

// ForReports returns a configuration for commands on the file's tasks in a database. It has
// no workers, because only the application knows their settings.
func (f *ProgramFile) ForReports(db, schema string) (*Config, error) {
	unused := func(context.Context, *store.Task) error { return nil }
	worker := &Worker{Name: cmp.Or(f.worker, "tasks"), Handlers: TaskHandlers{"": unused}, Timeout: time.Second} // within stuck_after
	c, err := Program{Source: &ProgramSource{URL: db, Schema: schema}, Worker: worker}.Parse(f.name, f.data)
	if err != nil {
		return nil, err
	}
	c.Workers = nil
	c.partial = true
	return c, nil
}

// Partial reports that c lacks the settings that an application adds; see ProgramFile.
func (c *Config) Partial() bool { return c.partial }
