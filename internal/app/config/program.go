package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// Program is what a Go program adds to a file, which can be empty. Package service documents the
// fields. A destination or worker completes the file's entry of the same name, if there is one.
type Program struct {
	Source       *ProgramSource
	Destinations []ProgramDestination
	// Workers have Handlers and distinct names. Their zero fields keep the file's value or the default.
	Workers []Worker
	// Access replaces the file's authentication settings.
	Access *access.Config
	Prefix string
}

// TaskHandlers are the functions of a worker that runs in a Go program, by task type. The type ""
// stands for all types.
type TaskHandlers map[string]task.Handler

// Parse is like the function Parse, for the file and the program together. Only an address that
// the file contains is listened on, because the program serves the handlers itself.
func (p Program) Parse(file string, data []byte) (*Config, error) {
	return parseWith(file, data, os.LookupEnv, p.apply)
}

func (p Program) apply(d *decoder, c *Config) {
	c.inProgram = true
	m := merger{d, c}
	if p.Source != nil {
		m.source(*p.Source, len(p.Destinations)+len(c.Destinations) > 0, len(p.Workers)+len(c.Workers) > 0)
	}
	inFile := len(c.Destinations)
	for _, dest := range p.Destinations {
		m.destination(dest, inFile)
	}
	for _, w := range p.Workers {
		m.worker(w)
	}
	m.endpoints(p.Access, p.Prefix)
}

// merger adds the parts of a Program to a decoded file, before the file is checked.
type merger struct {
	d *decoder
	c *Config
}

func (m merger) given(path string) bool {
	_, ok := m.d.at[path]
	return ok
}

// supply withdraws the problem that a required key is missing.
func (m merger) supply(path string) {
	m.d.problems = slices.DeleteFunc(m.d.problems, func(p Problem) bool { return p.Path == path && !m.given(path) })
}

func (m merger) fail(path string, err error) {
	message := err.Error()
	if hint := outrider.Hint(err); hint != "" {
		message += "; " + hint
	}
	m.d.problems = append(m.d.problems, m.c.problemAt(path, message))
}

func (m merger) conflict(path, field string) {
	m.fail(path, fmt.Errorf("cannot be combined with %s of the Go program; remove one of them", field))
}

func (m merger) worker(p Worker) {
	i := slices.IndexFunc(m.c.Workers, func(w Worker) bool { return w.Name == p.Name })
	if i < 0 {
		i = len(m.c.Workers)
		m.c.Workers = append(m.c.Workers, defaults[Worker]())
	}
	w, path := &m.c.Workers[i], fmt.Sprintf("workers[%d]", i)
	m.supply(path + ".url")
	for _, key := range []string{".url", ".http"} {
		if at, ok := m.d.at[path+key]; ok && at != m.d.at[path] { // an omitted block has its parent's position
			m.conflict(path+key, "Tasks")
		}
	}
	for j, t := range w.Types {
		if p.Handlers[t.Name] == nil && p.Handlers[""] == nil {
			m.fail(fmt.Sprintf("%s.types[%d]", path, j), fmt.Errorf("%q has no handler in Tasks of the Go program", t.Name))
		}
		if t.OnFailed && p.Handlers[t.Name+store.FailureSuffix] == nil && p.Handlers[""] == nil {
			m.fail(fmt.Sprintf("%s.types[%d].on_failed", path, j), fmt.Errorf("%q has no OnFailed in Tasks of the Go program", t.Name))
		}
	}
	for _, t := range p.Types {
		j := slices.IndexFunc(w.Types, func(other TaskType) bool { return other.Name == t.Name })
		if j < 0 {
			j, w.Types = len(w.Types), append(w.Types, TaskType{})
		}
		m.overlay(&w.Types[j], t, fmt.Sprintf("%s.types[%d]", path, j))
	}
	if p.Backoff != nil {
		w.Backoff = cmp.Or(w.Backoff, new(defaults[TaskBackoff]()))
		m.overlay(w.Backoff, *p.Backoff, path+".backoff")
	}
	w.constantDelay = p.RetryDelay != 0 || p.MaxAttempts != 0
	p.SLA = m.sla(w.SLA, p.SLA, path+".sla")
	p.Types, p.Backoff, p.Schedules = nil, nil, append(w.Schedules, p.Schedules...)
	m.overlay(w, p, path)
}

// overlay copies the fields of src that are not zero to the block of the same type at dst, and
// checks their ranges.
func (m merger) overlay(dst, src any, path string) {
	to, from := reflect.ValueOf(dst).Elem(), reflect.ValueOf(src)
	for i := range from.NumField() {
		value, tag := from.Field(i), from.Type().Field(i).Tag
		if value.IsZero() {
			continue
		}
		to.Field(i).Set(value)
		err := inRange(value, tag)
		if rate, ok := reflect.TypeAssert[Rate](value); ok {
			value = reflect.ValueOf(rate.PerSecond)
		}
		if negative := value.CanInt() && value.Int() < 0 || value.CanFloat() && !(value.Float() > 0); negative && tag.Get("yaml") != "priority" {
			err = fmt.Errorf("is %v; expected a positive value", value)
		}
		if err != nil {
			m.fail(join(path, tag.Get("yaml")), err)
		}
	}
}

func (m merger) endpoints(auth *access.Config, prefix string) {
	if !m.given("listen") {
		m.c.Listen = Off
	}
	if m.c.Admin == nil {
		m.c.Admin = new(defaults[Admin]())
	}
	a := m.c.Admin
	a.Prefix = cmp.Or(prefix, a.Prefix)
	if auth != nil {
		for _, key := range []string{"tokens", "users", "oidc", "proxy", "grants", "trusted_proxies", "hosts", "session_ttl"} {
			if m.given("admin." + key) {
				m.conflict("admin."+key, "Access or AdminToken")
			}
		}
		a.access = auth
	}
	if !m.given("admin.listen") {
		if a.Listen, a.mounted = "", true; a.TLS != nil {
			m.fail("admin.tls", errors.New("requires admin.listen; otherwise the server of the Go program provides TLS"))
		}
	}
}

// Mounted reports whether a Go program serves the console, so that it has no address of its own.
func (a *Admin) Mounted() bool { return a.mounted }

// HasLogBlock reports whether the file sets a key of log.
func (c *Config) HasLogBlock() bool {
	_, level := c.at["log.level"]
	_, format := c.at["log.format"]
	return level || format
}

// ServesMetrics reports whether /metrics can be requested, at listen or from a Go program.
func (c *Config) ServesMetrics() bool { return c.Listen != Off || c.inProgram }
