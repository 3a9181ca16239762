package service_test

import (
	"context"
	"errors"
	"log/slog"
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
	url, db := sqlite(t)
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
	testkit.Until(t, "the metrics have its class and age", func() bool { return metrics.MatchString(get(svc.HealthHandler(), "/metrics", "").Body.String()) })
}

func TestTruncatedResultIsLogged(t *testing.T) {
	t.Parallel()
	url, db := sqlite(t)
	var log strings.Builder
	svc := open(t, service.Config{Database: url, Logger: slog.New(slog.NewTextHandler(&log, nil)), Tasks: map[string]task.Type{service.AnyTask: {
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
	stop := run(t, svc)
	testkit.Until(t, "the tasks are complete", func() bool {
		var n int
		check(t, db.QueryRow(`select count(*) from outbox_tasks where length(result) = 1000`).Scan(&n))
		return n == 4
	})
	stop()
	if strings.Count(log.String(), "result truncated") != 2 || strings.Count(log.String(), "bytes=2002") != 2 {
		t.Errorf("want two warnings:\n%s", &log)
	}
}
