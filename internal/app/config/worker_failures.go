package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/store"
)

// maxFailingType is the longest name of a type whose failure tasks have a valid type.
const maxFailingType = 255 - len(store.FailureSuffix)

// HasFailureHandlers reports whether one of the worker's types has on_failed.
func (w Worker) HasFailureHandlers() bool {
	return slices.ContainsFunc(w.Types, func(t TaskType) bool { return t.OnFailed })
}

// IsFailureType reports whether a type is that of the failure tasks of one of the worker's types.
func (w Worker) IsFailureType(name string) bool {
	failing, ok := strings.CutSuffix(name, store.FailureSuffix)
	return ok && slices.ContainsFunc(w.Types, func(t TaskType) bool { return t.Name == failing && t.OnFailed })
}

// IgnoresFailureHandler reports whether the worker runs a type without on_failed, although the types that its endpoint handles include a failure handler for it.
func (w Worker) IgnoresFailureHandler(name string, handled []string) bool {
	return slices.Contains(handled, name+store.FailureSuffix) && w.Runs(name) && !w.IsFailureType(name+store.FailureSuffix)
}

// failureTypes checks on_failed, and adds the types of the failure tasks that the worker does not list.
func (k taskChecker) failureTypes(path string, w *Worker, adopted bool) {
	for i, t := range w.Types {
		at, name := fmt.Sprintf("%s.types[%d].on_failed", path, i), t.Name+store.FailureSuffix
		switch {
		case !t.OnFailed:
		case adopted:
			k.bad(at, "requires outbox_tasks, because an adopted table cannot store failure tasks")
		case w.IsFailureType(t.Name):
			k.bad(at, "cannot be set for the type of a failure handler")
		case utf8.RuneCountInString(t.Name) > maxFailingType:
			k.bad(at, "requires a name of at most %d characters", maxFailingType)
		case !w.Runs(name):
			w.Types = append(w.Types, TaskType{Name: name})
		}
	}
}
