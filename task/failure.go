package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/outrider-dev/outrider/internal/taskkit/typed"
	"github.com/outrider-dev/outrider/store"
)

// maxTypeLength is the length of the column task_type.
const maxTypeLength = 255

// Failed is a running failure task, with the decoded argument of the task that has failed. Its Failure is never nil.
type Failed[T any] struct {
	*store.Task
	// Args is the zero value if DecodeErr is set.
	Args T
	// DecodeErr reports that the payload cannot be decoded. Failure.Key may still identify the work.
	DecodeErr error
}

// OnFailed returns the registration of a failure handler, for Types, which also needs that of Handle. See Type.OnFailed.
// The handler returns the same results as a Handler, and can run more than once.
func (d Definition[T]) OnFailed(handler func(ctx context.Context, t *Failed[T]) error) Registration {
	r := Registration{Name: d.name + store.FailureSuffix, failureOf: d.name}
	if handler == nil {
		return r // New reports it
	}
	decoder := typed.NewDecoder[T](d.allowMissing)
	r.Do = func(ctx context.Context, t *store.Task) error {
		if t.Failure == nil {
			return Reject(errors.New("the task describes no failure; only a worker can enqueue this type"))
		}
		failed := &Failed[T]{Task: t}
		if args, err := decoder.Decode(t.Payload); err == nil {
			failed.Args = args
		} else if !isOccurrence(t) {
			failed.DecodeErr = err
		}
		return handler(ctx, failed)
	}
	return r
}

// isFailureType reports whether a type is that of the failure tasks of another.
func (cfg *Config) isFailureType(name string) bool {
	failing, ok := strings.CutSuffix(name, store.FailureSuffix)
	return ok && cfg.Types[failing].OnFailed != nil
}

// withFailureTypes returns Config.Types with an entry for each failure handler, after it has checked that the store supports them.
//
//nolint:contextcheck,nolintlint // New has no context; this directive applies to its callers, so it looks unused
func withFailureTypes(cfg *Config) (map[string]Type, error) {
	types, needed := maps.Clone(cfg.Types), false
	for name, t := range cfg.Types {
		switch {
		case t.OnFailed == nil:
			continue
		case cfg.isFailureType(name):
			return nil, errors.New("task: Config.Types: " + name + ": a failure handler cannot have OnFailed")
		case utf8.RuneCountInString(name+store.FailureSuffix) > maxTypeLength:
			return nil, fmt.Errorf("task: Config.Types: %s: with OnFailed, the name can have at most %d characters", name, maxTypeLength-len(store.FailureSuffix))
		}
		settings := types[name+store.FailureSuffix]
		settings.Do, settings.CostEstimate = t.OnFailed, nil
		types[name+store.FailureSuffix], needed = settings, true
	}
	if !needed {
		return types, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	return types, cfg.Tasks.CheckFailureHandlers(ctx)
}

// failureRequest returns the value of store.Outcome.OnFailed for a task that has failed.
func (j *job) failureRequest() *store.FailureRequest {
	if j.kind.OnFailed == nil || j.Failure != nil {
		return nil
	}
	return &store.FailureRequest{Rejected: j.rejected, Timeout: j.kind.Timeout}
}
