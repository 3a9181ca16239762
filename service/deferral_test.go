package service_test

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestPostponedTaskCountsTowardTheSLA(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	svc := open(t, service.Config{Database: url, YAML: []byte("metrics: {database_every: 1s}"), Tasks: map[string]task.Type{"Mail": {
		Do: func(context.Context, *store.Task) error {
			return task.Postpone(errors.New("the API is down"), time.Hour)
		},
	}}})
	id := outrider.NewID()
	_, err := svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{ID: id, Type: "Mail"})
	check(t, err)
	defer run(t, svc)()
	testkit.Until(t, "the task is deferred", func() bool {
		status, _, err := svc.Outbox().FindTask(t.Context(), db, id)
		check(t, err)
		return status.State == outrider.TaskRetrying && status.Attempts == 0 && status.LastError == "deferred: the API is down"
	})
	_, err = db.Exec(`update outbox_tasks set created_at = created_at - 1000000000`)
	check(t, err)
	metrics := regexp.MustCompile(`(?s)outrider_publish_errors_total\{[^}]*error_class="unreachable".*outrider_sla_age_seconds\{[^}]*\} 1\d{3}`)
	testkit.Until(t, "the metrics have its class and age", func() bool { return metrics.MatchString(get(must(svc.HealthHandler()), "/metrics", "").Body.String()) })
}

func TestLongResultIsStoredWhole(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	svc := open(t, service.Config{Database: url, Tasks: map[string]task.Type{service.AnyTask: {
		Do: func(ctx context.Context, t *store.Task) error {
			if err := task.Result(ctx, string(t.Payload)); err != nil || t.Type == "Return" {
				return err
			}
			return task.Complete(ctx, outrider.WithoutTransaction(db))
		},
	}}})
	for _, length := range []int{1000, 1001} {
		result := []byte(strings.Repeat("é", length))
		_, err := svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Return", Payload: result}, outrider.Task{Type: "Complete", Payload: result})
		check(t, err)
	}
	defer run(t, svc)()
	testkit.Until(t, "the tasks are complete", func() bool {
		var n int
		check(t, db.QueryRow(`select count(*) from outbox_tasks where length(result) in (1000, 1001) and result = cast(payload as text)`).Scan(&n))
		return n == 4
	})
}
