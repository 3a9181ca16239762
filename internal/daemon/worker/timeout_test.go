package worker_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/daemon/worker"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestDefaultTimeoutWarnsOnce(t *testing.T) {
	t.Parallel()
	slow := map[string]task.Handler{"": func(ctx context.Context, _ *store.Task) error {
		<-ctx.Done()
		return ctx.Err()
	}}
	for _, test := range []struct {
		handlers       map[string]task.Handler
		isDefault      bool
		types, setting string
		warnings       int
	}{
		{nil, true, "A", "the worker's timeout", 1},
		{slow, true, "A", "Timeout in service.Worker", 1},
		{slow, false, "A", "", 0},
		{slow, true, "{name: A, timeout: 300ms}", "", 0},
	} {
		var log strings.Builder
		q := newQueue(t, "A", "A")
		q.configure = func(c *worker.Config) {
			c.Endpoints[0].Handlers, c.Endpoints[0].DefaultTimeout = test.handlers, test.isDefault
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		}
		_, stop := q.start(q.serve(hang), "timeout: 200ms, retry_delay: 10ms, max_attempts: 1, types: ["+test.types+"]")
		q.await(2, `status = 'FAILED'`)
		stop()
		if strings.Count(log.String(), "exceeded the default timeout") != test.warnings || !strings.Contains(log.String(), test.setting) {
			t.Errorf("%+v:\n%s", test, &log)
		}
	}
}
