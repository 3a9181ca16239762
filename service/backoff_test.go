package service_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestBackoff(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	started := make(chan struct{})
	c := service.Config{Database: url, Worker: service.Worker{Backoff: task.Backoff{Base: -time.Second}},
		Tasks: map[string]task.Type{"Mail": {Do: func(context.Context, *store.Task) error {
			close(started)
			return errors.New("failed")
		}}}}
	if _, err := service.New(t.Context(), c); err == nil || !strings.Contains(err.Error(), "workers[0].backoff.base") {
		t.Fatalf("got %v for a negative delay", err)
	}
	c.Worker.Backoff.Base = 10 * time.Minute
	svc := open(t, c)
	_, err := svc.Outbox().AddTasks(t.Context(), outrider.WithoutTransaction(db), outrider.Task{Type: "Mail"})
	check(t, err)
	stop := run(t, svc)
	receive(t, started)
	stop()
	var minutes float64
	check(t, db.QueryRow(`select (available_at - claimed_at) / 6e7 from outbox_tasks`).Scan(&minutes))
	if minutes < 10.9 || minutes > 15.1 {
		t.Errorf("the task waits for %v minutes, want 10 plus jitter", minutes)
	}
}

func TestDefaultRetryDelays(t *testing.T) {
	t.Parallel()
	url, db := newSQLite(t)
	failing := task.Type{Do: func(context.Context, *store.Task) error { return errors.New("failed") }}
	limited := task.Type{Do: failing.Do, MaxAttempts: 5}
	postponed := task.Type{Do: func(context.Context, *store.Task) error { return task.Postpone(nil, 0) }}
	svc := open(t, service.Config{Database: url, Workers: []service.Worker{
		{Name: "defaults", Tasks: map[string]task.Type{"Default": failing, "TypeLimit": limited, "Postponed": postponed}},
		{Name: "delay", Tasks: map[string]task.Type{"Delay": failing}, RetryDelay: 30 * time.Second},
		{Name: "limit", Tasks: map[string]task.Type{"Limit": failing}, MaxAttempts: 5},
	}})
	tasks := []struct {
		taskType       string
		attempts, want int // the attempts that are already used, and the next delay in seconds
	}{
		{"Default", 0, 30}, {"Default", 1, 120}, {"Default", 2, 480}, {"Default", 3, 1800},
		{"TypeLimit", 3, 30}, {"Postponed", 3, 30}, {"Delay", 3, 30}, {"Limit", 3, 30},
	}
	for _, each := range tasks {
		_, err := db.Exec(`insert into outbox_tasks (task_type, attempts) values (?, ?)`, each.taskType, each.attempts)
		check(t, err)
	}
	run(t, svc)
	for i, each := range tasks {
		var seconds int
		testkit.Until(t, "the task waits for its retry", func() bool {
			const query = `select (available_at - claimed_at) / 1000000 from outbox_tasks where id = ? and status = 'PENDING' and error is not null`
			return db.QueryRow(query, i+1).Scan(&seconds) == nil
		})
		if seconds < each.want-1 || seconds > each.want+29 { // the claim precedes the outcome
			t.Errorf("%+v: the task waits for %d seconds", each, seconds)
		}
	}
}
