// Package outridertest tests code that enqueues events and tasks, and task handlers, without a
// relay. It links no database driver.
//
// Watch reads what a real transaction enqueues:
//
//	enqueued := outridertest.Watch(t, outbox, tx)
//	placeOrder(ctx, tx, outbox)
//	order := outridertest.Decode[Order](t, enqueued.Event("OrderPlaced").Payload)
//
// A Recorder replaces the transaction in tests without a database. Run and RunTask run a handler once.
//
// The functions fail the test instead of returning errors, so call them from its goroutine.
package outridertest

import (
	"encoding/json"
	"testing"

	"github.com/outrider-dev/outrider"
)

// Decode returns a JSON payload as a T. It fails the test if the payload cannot be decoded.
func Decode[T any](t testing.TB, payload []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(payload, &value); err != nil {
		t.Fatalf("cannot decode the payload %q as %T: %v", payload, value, err)
	}
	return value
}

func onlyEvent(t testing.TB, events []outrider.Event, eventType string) outrider.Event {
	t.Helper()
	return only(t, "event", events, eventType, func(e outrider.Event) string { return e.Type })
}

func onlyTask(t testing.TB, tasks []outrider.Task, taskType string) outrider.Task {
	t.Helper()
	return only(t, "task", tasks, taskType, func(task outrider.Task) string { return task.Type })
}

// only returns the item of a type, and fails the test unless there is exactly one.
func only[T any](t testing.TB, noun string, items []T, want string, typeOf func(T) string) T {
	t.Helper()
	var matches []T
	var types []string
	for _, item := range items {
		if types = append(types, typeOf(item)); typeOf(item) == want {
			matches = append(matches, item)
		}
	}
	if len(matches) != 1 {
		t.Fatalf("want one %s of type %q, got %d; the enqueued types are %q", noun, want, len(matches), types)
	}
	return matches[0]
}
