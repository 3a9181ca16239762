package service_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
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
