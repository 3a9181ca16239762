package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/typed"
	"github.com/outrider-dev/outrider/store"
)

// Definition is a task type whose payload is a T, encoded with encoding/json. It is immutable.
type Definition[T any] struct {
	name    string
	options outrider.Task

	allowMissing bool
}

// Define declares a task type and its argument:
//
//	var Classify = task.Define[Site]("Classify")
//
// The name is stored with each task, so do not change it while tasks are waiting. Use struct{} for a
// task without an argument.
func Define[T any](name string) Definition[T] { return Definition[T]{name: name} }

// Name returns the task type, for calls such as Outbox.FindTaskByKey and Outbox.CancelTask.
func (d Definition[T]) Name() string { return d.name }

// With returns a Definition whose tasks have the fields of options, such as ID, Unique, Delay, Group
// and Priority. A zero field keeps its earlier value, and Headers are added to the earlier ones.
// Type and Payload must be empty.
func (d Definition[T]) With(options outrider.Task) Definition[T] {
	d.options = typed.Merge(d.options, options)
	return d
}

// Task returns a task for Outbox.AddTasks, which adds several at once and counts the new ones, or for Outbox.ReplaceTask.
func (d Definition[T]) Task(args T) (outrider.Task, error) {
	t := d.options
	if t.Type != "" || t.Payload != nil {
		return outrider.Task{}, fmt.Errorf("task %s: With cannot set Type or Payload", d.name)
	}
	payload, err := json.Marshal(&args) // MarshalJSON can have a pointer receiver
	if err != nil {
		return outrider.Task{}, fmt.Errorf("task %s: encode the argument: %w", d.name, err)
	}
	t.Type, t.Payload = d.name, payload
	return t, nil
}

// Add enqueues a task in a transaction, unless another task holds its unique key. It refuses a pool
// with outrider.ErrNoTransaction. Roll back after any error.
func (d Definition[T]) Add(ctx context.Context, outbox *outrider.Outbox, tx outrider.Execer, args T) error {
	t, err := d.Task(args)
	if err != nil {
		return err
	}
	_, err = outbox.AddTasks(ctx, tx, t)
	return err
}

// Of is a running task with its decoded argument.
type Of[T any] struct {
	*store.Task
	// Args is the zero value for an occurrence of a Schedule, which has no payload.
	Args T
}

// AllowMissingFields returns a Definition whose handler also runs if a payload has an unknown field and
// lacks a declared one, which is then zero.
func (d Definition[T]) AllowMissingFields() Definition[T] {
	d.allowMissing = true
	return d
}

// Handle returns the registration of a handler, for Types. The handler returns the same results as a
// Handler. Unknown JSON fields are ignored. A task whose payload cannot be decoded fails at once, as does
// one without a payload, unless T is struct{} or a pointer.
//
// If a payload has an unknown field and also lacks a boolean, number or string without omitempty or
// omitzero, the field may have been renamed. The attempt then fails without the handler, and is retried.
func (d Definition[T]) Handle(handler func(ctx context.Context, t *Of[T]) error) Registration {
	r := Registration{Name: d.name}
	if handler == nil {
		return r // New reports it
	}
	decoder := typed.NewDecoder[T](d.allowMissing)
	r.Do = func(ctx context.Context, t *store.Task) error {
		if isOccurrence(t) {
			return handler(ctx, &Of[T]{Task: t})
		}
		args, err := decoder.Decode(t.Payload)
		if errors.Is(err, typed.ErrRenamed) {
			return err
		}
		if err != nil {
			return Reject(err)
		}
		return handler(ctx, &Of[T]{Task: t, Args: args})
	}
	return r
}

// isOccurrence reports whether a schedule has enqueued a task without a payload.
func isOccurrence(t *store.Task) bool {
	return len(t.Payload) == 0 && t.Headers[store.HeaderScheduledAt] != ""
}

// Registration is a task type with its handler and limits.
type Registration struct {
	Name string
	Type

	failureOf string // set by Definition.OnFailed
}

// With returns the registration with the limits, priority and schedule of settings. A zero field keeps its earlier value.
func (r Registration) With(settings Type) Registration {
	r.Type = typed.Merge(r.Type, settings)
	return r
}

// Types returns the value for Config.Types or service.Config.Tasks. It panics if a name occurs twice,
// or if a type has a failure handler but no handler.
func Types(registrations ...Registration) map[string]Type {
	types := make(map[string]Type, len(registrations))
	for _, r := range registrations {
		if _, exists := types[r.Name]; exists {
			panic(fmt.Sprintf("task: the type %q has two handlers", r.Name))
		}
		types[r.Name] = r.Type
	}
	for _, r := range registrations {
		if failing, exists := types[r.failureOf]; r.failureOf != "" && !exists {
			panic(fmt.Sprintf("task: the type %q has a failure handler, but no handler", r.failureOf))
		} else if r.failureOf != "" {
			failing.OnFailed = r.Do
			types[r.failureOf] = failing
		}
	}
	return types
}
