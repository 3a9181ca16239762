package service_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/service"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestSchedulesFromGoAndTheFile(t *testing.T) {
	t.Parallel()
	url, _ := newSQLite(t)
	signal := func(ran chan struct{}) task.Handler {
		done := sync.OnceFunc(func() { close(ran) })
		return func(context.Context, *store.Task) error { done(); return nil }
	}
	inGo, inFile := make(chan struct{}), make(chan struct{})
	c := service.Config{Database: url, YAML: []byte("workers: [{name: tasks, schedules: [{type: File, every: 1s}]}]"),
		Tasks: map[string]task.Type{"Go": {Do: signal(inGo), Schedule: task.Schedule{Cron: "* *"}}, "File": {Do: signal(inFile)}}}
	if _, err := service.New(t.Context(), c); err == nil || !strings.Contains(err.Error(), `Config.Tasks["Go"].Schedule: cron is "* *"`) {
		t.Fatalf("got %v for an invalid expression", err)
	}
	c.Tasks["Go"] = task.Type{Do: signal(inGo), Schedule: task.Schedule{Cron: "* * * * * *", Zone: "Asia/Seoul"}}
	stop := run(t, open(t, c))
	receive(t, inGo)
	receive(t, inFile)
	stop()
}
