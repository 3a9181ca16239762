package outridertest_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/event"
	"github.com/outrider-dev/outrider/outridertest"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/task"
)

type site struct {
	ID int64 `json:"id"`
}

var (
	classify  = task.Define[site]("Classify")
	siteAdded = event.Define[site]("site", "Added")
)

// decoded returns what the handlers of a task and an event receive, or why both fail at once.
func decoded[T any](t *testing.T, payload string) string {
	t.Helper()
	ofTask := task.Define[T]("A").Handle(func(ctx context.Context, t *task.Of[T]) error { return task.Result(ctx, fmt.Sprint(t.Args)) })
	outcome := outridertest.RunTask(t, ofTask.Do, outrider.Task{Type: "A", Payload: []byte(payload)})

	var got string
	ofEvent := event.Define[T]("a", "A").Handle(func(_ context.Context, e *event.Of[T]) error {
		got = fmt.Sprint(e.Data)
		return nil
	})
	e := outrider.Event{AggregateType: "a", Type: "A", Payload: []byte(payload)}
	if r := task.ResultOf(event.Types(ofEvent)(t.Context(), sink.Message{Record: &outrider.Record{Event: e}})); r.Status == sink.Reject {
		got = r.Err.Error()
	}
	if got != outcome.Message {
		t.Errorf("%q: the event has %q, and the task %q", payload, got, outcome.Message)
	}
	return fmt.Sprint(outcome.State, " ", got)
}

func TestPayloadsOfTypedHandlers(t *testing.T) {
	t.Parallel()
	const failed = "failed cannot decode the payload as outridertest_test.site: "
	for want, got := range map[string]string{
		"completed {9007199254740993}":           decoded[site](t, `{"id": 9007199254740993, "unknown": []}`),
		"completed {}":                           decoded[struct{}](t, ``),
		"completed <nil>":                        decoded[*site](t, ``),
		"completed [1 2]":                        decoded[[]int](t, `[1, 2]`),
		failed + "it is empty":                   decoded[site](t, ``),
		failed + "json: cannot unmarshal string": decoded[site](t, `{"id": "7"}`),
		failed + "invalid character":             decoded[site](t, `{"id": 7} x`),
	} {
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRenamedFieldIsRetriedWithoutTheHandler(t *testing.T) {
	t.Parallel()
	const names = `unknown field "site_id", and lacks field "id"`
	payload, runs := []byte(`{"site_id": 7}`), 0
	run := func(d task.Definition[site]) outridertest.Outcome {
		return outridertest.RunTask(t, d.Handle(func(context.Context, *task.Of[site]) error { runs++; return nil }).Do, outrider.Task{Type: d.Name(), Payload: payload})
	}
	deliver := func(d event.Definition[site]) sink.Result {
		handler := event.Types(d.Handle(func(context.Context, *event.Of[site]) error { runs++; return nil }))
		return task.ResultOf(handler(t.Context(), sink.Message{Record: &outrider.Record{Event: outrider.Event{AggregateType: "site", Type: d.Name(), Payload: payload}}}))
	}
	if got := run(classify); got.State != outridertest.Retried || !strings.Contains(got.Message, names) {
		t.Errorf("the task has the outcome %+v", got)
	}
	if got := deliver(siteAdded); got.Status != sink.Retry || !strings.Contains(got.Err.Error(), names) {
		t.Errorf("the event has the result %+v", got)
	}
	if runs != 0 {
		t.Fatalf("the handlers ran %d times", runs)
	}
	run(classify.AllowMissingFields().With(outrider.Task{Group: "a"}))
	if deliver(siteAdded.AllowMissingFields()); runs != 2 {
		t.Errorf("with AllowMissingFields, the handlers ran %d times, want 2", runs)
	}
}

func TestRunWithAValue(t *testing.T) {
	t.Parallel()
	d := classify.With(outrider.Task{Group: "acme"}).With(outrider.Task{Unique: "7"})
	handler := func(_ context.Context, t *task.Of[site]) error {
		return fmt.Errorf("%d %s %v", t.Args.ID, t.Group, t.LastAttempt())
	}
	if got := outridertest.Run(t, d, handler, site{7}); got.State != outridertest.Retried || got.Message != "7 acme false" {
		t.Errorf("the first attempt has the outcome %+v", got)
	}
	if got := outridertest.RunLastAttempt(t, d, handler, site{7}); got.State != outridertest.Failed || got.Message != "7 acme true" {
		t.Errorf("the last attempt has the outcome %+v", got)
	}
	report := func(_ context.Context, e *event.Of[site]) error { return fmt.Errorf("%d %s", e.Data.ID, e.Key) }
	if err := outridertest.Deliver(t, siteAdded.With(outrider.Event{Key: "k"}).With(outrider.Event{}), report, "1", site{7}); fmt.Sprint(err) != "7 k" {
		t.Errorf("the event's handler returns %v", err)
	}
}

func TestDefinitionsRefuseMistakes(t *testing.T) {
	t.Parallel()
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.Postgres})
	if err != nil {
		t.Fatal(err)
	}
	ctx, tx := t.Context(), outridertest.NewRecorder(t)
	for _, err := range []error{classify.Add(ctx, outbox, new(sql.DB), site{}), siteAdded.Add(ctx, outbox, new(sql.DB), "1", site{})} {
		if !errors.Is(err, outrider.ErrNoTransaction) {
			t.Errorf("a pool gives %v", err)
		}
	}
	for want, err := range map[string]error{
		"task Classify: With": classify.With(outrider.Task{Type: "Other"}).Add(ctx, outbox, tx, site{}),
		"event Added: With":   siteAdded.With(outrider.Event{AggregateID: "2"}).Add(ctx, outbox, tx, "1", site{}),
		"task A: encode":      task.Define[float64]("A").Add(ctx, outbox, tx, math.NaN()),
		"event A: encode":     event.Define[float64]("a", "A").Add(ctx, outbox, tx, "1", math.NaN()),
	} {
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if len(tx.Tasks())+len(tx.Events()) > 0 {
		t.Error("a refused call has written a row")
	}
}

func TestSecondHandlerOfATypePanics(t *testing.T) {
	t.Parallel()
	for name, register := range map[string]func(){
		"Classify": func() { task.Types(classify.Handle(nil), classify.Handle(nil)) },
		"Added":    func() { event.Types(siteAdded.Handle(nil), siteAdded.Handle(nil)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, name) {
					t.Errorf("the panic is %s", got)
				}
			}()
			register()
		})
	}
}
