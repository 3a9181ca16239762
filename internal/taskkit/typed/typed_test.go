package typed_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/task"
)

func TestWithMergesHeaders(t *testing.T) {
	t.Parallel()
	first, second := map[string]string{"locale": "ko", "tenant": "none"}, map[string]string{"tenant": "a"}
	tk, taskErr := task.Define[int]("T").With(outrider.Task{Headers: first}.WithSchemaVersion("2")).
		With(outrider.Task{Headers: map[string]string{}}).With(outrider.Task{Headers: second}).Task(1)
	e, eventErr := event.Define[int]("order", "E").With(outrider.Event{Headers: first}).
		With(outrider.Event{}.WithSchemaVersion("2")).With(outrider.Event{Headers: second}).Event("1", 1)
	if err := errors.Join(taskErr, eventErr); err != nil {
		t.Fatal(err)
	}
	want := outrider.Task{Headers: map[string]string{"locale": "ko", "tenant": "a"}}.WithSchemaVersion("2").Headers
	if !maps.Equal(tk.Headers, want) || !maps.Equal(e.Headers, want) {
		t.Errorf("got %v and %v, want %v", tk.Headers, e.Headers, want)
	}
	if first["tenant"] != "none" || len(first) != 2 || len(second) != 1 {
		t.Errorf("the caller's maps have changed: %v, %v", first, second)
	}
}
