package config

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/recurrence"
	"github.com/outrider-dev/outrider/store"
)

// Schedule declares a recurring task. Set either `cron` or `every`.
type Schedule struct {
	// Name of the schedule, unique among those of the source.
	Name string `yaml:"name" means:"the type"`

	// Type of the task. The worker must run this type.
	Type string `yaml:"type" needed:"true"`

	// Cron expression, in quotes: five fields as in `"0 3 * * *"`, six with the seconds first, or a
	// name such as `"@daily"`. `"-"` turns the schedule off.
	Cron string `yaml:"cron" means:"none"`

	// IANA time zone of `cron`, such as `Asia/Seoul`.
	Zone string `yaml:"zone" means:"UTC"`

	// Interval in whole seconds. Occurrences are its multiples since 1970-01-01 UTC.
	Every time.Duration `yaml:"every" means:"none" min:"1s" max:"3650d"`

	// Payload of each task, as JSON in quotes: `'{"full": true}'`.
	Payload string `yaml:"payload" means:"none"`
}

// Declaration returns the schedule with its default name.
func (s Schedule) Declaration() store.Schedule {
	return store.Schedule{Name: cmp.Or(s.Name, s.Type), Type: s.Type, Cron: s.Cron, Zone: s.Zone, Every: s.Every, Payload: s.Payload}
}

// Rule returns the rule, which can be invalid.
func (s Schedule) Rule() recurrence.Rule {
	return recurrence.Rule{Cron: s.Cron, Zone: s.Zone, Every: s.Every}
}

// Runs reports whether the worker runs a task type.
func (w Worker) Runs(taskType string) bool {
	return len(w.Types) == 0 || slices.ContainsFunc(w.Types, func(t TaskType) bool { return t.Name == taskType })
}

// DeclaresSchedules reports whether the worker can have recurring tasks of its own.
func (w Worker) DeclaresSchedules() bool { return w.HasActiveSchedule() || w.EndpointSchedules }

// StatesSchedules reports whether the file says that the worker has recurring tasks.
func (w Worker) StatesSchedules() bool { return w.HasActiveSchedule() || w.ExpectsSchedules }

// HasActiveSchedule reports whether Schedules has one that is not turned off.
func (w Worker) HasActiveSchedule() bool {
	return slices.ContainsFunc(w.Schedules, func(s Schedule) bool { return !s.Rule().Off() })
}

// scheduleChecker checks the schedules of all workers.
type scheduleChecker struct {
	*report
	names map[[2]string]bool // by source and name
}

// worker also turns off the default of endpoint_schedules where the worker cannot ask.
func (k scheduleChecker) worker(path string, w *Worker, adopted bool) {
	const adoptedTable = "requires outbox_tasks, because an adopted table cannot store recurring tasks"
	obstacle := ""
	switch _, oneURL := w.URL.Constant(); {
	case adopted:
		obstacle = adoptedTable
	case w.Handlers != nil:
		obstacle = "requires an endpoint; in a Go program, set task.Type.Schedule"
	case !oneURL && len(w.Types) == 0:
		obstacle = "requires types, because url contains a field"
	}
	key := path + ".endpoint_schedules"
	_, given := k.at[key]
	if w.ExpectsSchedules = given && w.EndpointSchedules; w.ExpectsSchedules && obstacle != "" {
		k.bad(key, "%s", obstacle)
	}
	w.EndpointSchedules = w.EndpointSchedules && obstacle == ""
	if adopted && w.HasActiveSchedule() {
		k.bad(path+".schedules", adoptedTable)
	}
	for i, s := range w.Schedules {
		k.schedule(fmt.Sprintf("%s.schedules[%d]", path, i), *w, s)
	}
}

func (k scheduleChecker) schedule(path string, w Worker, s Schedule) {
	if err := recurrence.CheckName(s.Type); err != nil {
		k.bad(path+".type", "%v", err)
	} else if !w.Runs(s.Type) {
		k.bad(path+".type", "is %q, which worker %q does not run; add it to types", s.Type, w.Name)
	}
	if err := recurrence.CheckName(s.Name); s.Name != "" && err != nil {
		k.bad(path+".name", "%v", err)
	}
	key := [2]string{w.Source, s.Declaration().Name}
	if k.names[key] {
		k.bad(path, "another schedule is named %q; give each one its own name", key[1])
	}
	k.names[key] = true
	_, err := s.Rule().Parse()
	if invalid, ok := errors.AsType[*recurrence.Error](err); ok && invalid.Key == "" {
		k.bad(path, "requires exactly one of cron and every")
	} else if ok {
		k.bad(path+"."+invalid.Key, "%s", invalid.Message)
	}
	if s.Payload != "" && !json.Valid([]byte(s.Payload)) {
		k.bad(path+".payload", `is not JSON; write it in quotes, as in '{"full": true}'`)
	}
}

// CodeAmbiguousSchedule is the code of the warning that another scheduler reads an expression differently.
const CodeAmbiguousSchedule = "schedule-ambiguous"

func (a *advisor) scheduleAdvice() {
	for i, w := range a.Workers {
		for j, s := range w.Schedules {
			if found := s.Rule().Ambiguity(); found != nil {
				a.warn(CodeAmbiguousSchedule, fmt.Sprintf("workers[%d].schedules[%d].cron", i, j), found.Message, found.Fix)
			}
		}
	}
}
