package outridertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/outridertest"
	"github.com/outrider-dev/outrider/task"
)

func TestRunAllRunsBatchesAndFailureHandlers(t *testing.T) {
	t.Parallel()
	for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL, outrider.SQLite} {
		outbox, err := outrider.New(outrider.Config{Dialect: dialect, Schema: map[outrider.Dialect]string{outrider.Postgres: "shop"}[dialect]})
		if err != nil {
			t.Fatal(err)
		}
		tx, step := outridertest.NewRecorder(t), task.Define[string]("Step")
		named := func(name, key string) *outrider.Task {
			return &outrider.Task{Type: step.Name(), Payload: fmt.Appendf(nil, "%q", name), MemberKey: key}
		}
		for name, member := range map[string]string{"good": "split", "bad": "fail", "canceled": "never"} {
			if _, err := outbox.AddBatch(t.Context(), tx, outrider.Batch{Name: name, Then: named("after "+name, "")}, *named(member, "")); err != nil {
				t.Fatal(err)
			}
		}
		if canceled, err := outbox.CancelBatch(t.Context(), tx, "canceled"); !canceled || err != nil {
			t.Fatal(canceled, err)
		}
		var ran []string
		tx.RunAll(task.Types(step.Handle(func(ctx context.Context, s *task.Of[string]) (err error) {
			switch ran = append(ran, s.Args); s.Args {
			case "split":
				_, err = outbox.AddToBatch(ctx, tx, s.Batch, *named("part", "1"))
				_, again := outbox.AddToBatch(ctx, tx, s.Batch, *named("part", "1"))
				return errors.Join(err, again)
			case "fail":
				return errors.New("down")
			}
			return nil
		}).With(task.Type{MaxAttempts: 2}), step.OnFailed(func(_ context.Context, f *task.Failed[string]) error {
			ran = append(ran, fmt.Sprint(f.Args, " in ", f.Failure.Batch, ": ", f.Failure.Error, " ", f.Failure.MayHaveRun))
			return nil
		})))
		slices.Sort(ran)
		if want := []string{"after good", "fail", "fail", "fail in bad: down true", "part", "split"}; !slices.Equal(ran, want) {
			t.Errorf("%v: ran %q, want %q", dialect, ran, want)
		}
		batch, members := tx.Batch("good")
		want := outrider.BatchStatus{State: outrider.BatchCompleted, Total: len(members), Completed: 2, ThenID: batch.Then.ID}
		if got, _, err := outbox.FindBatch(t.Context(), tx, "good"); got != want || err != nil {
			t.Errorf("%v: found %+v, want %+v: %v", dialect, got, want, err)
		}
	}
}
