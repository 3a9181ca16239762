package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/daemon/worker"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

func TestOnlyTheProgramsOwnErrorIsLoggedWhole(t *testing.T) {
	t.Parallel()
	const text = "smtp: 451 try later"
	for name, c := range map[string]struct {
		policy func(*slog.Logger) *slog.Logger
		do     func() error // nil for an endpoint
		whole  bool
	}{
		"error":        {errtext.WithDetails, func() error { return errors.New(text) }, true},
		"panic":        {errtext.WithDetails, func() error { panic(text) }, true},
		"masking rule": {errtext.WithoutDetails, func() error { panic(text) }, false},
		"sink":         {errtext.WithDetails, func() error { return task.ErrorOf(sink.Result{Status: sink.Retry, Err: errors.New(text)}) }, false},
		"endpoint":     {errtext.WithDetails, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := newQueue(t, "A")
			file, err := os.Create(filepath.Join(t.TempDir(), "log"))
			q.must(err)
			t.Cleanup(func() { q.must(file.Close()) })
			q.configure = func(config *worker.Config) {
				config.Logger = c.policy(slog.New(slog.NewTextHandler(file, nil)))
				if c.do != nil {
					config.Endpoints[0].Handlers = map[string]task.Handler{"": func(context.Context, *store.Task) error { return c.do() }}
				}
			}
			q.start(q.serve(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, http.StatusInternalServerError) }), "max_attempts: 1")
			var log []byte
			testkit.Until(t, "the failure is logged", func() bool {
				log, err = os.ReadFile(file.Name())
				return err == nil && strings.Contains(string(log), "task marked FAILED")
			})
			if strings.Contains(string(log), text) != c.whole || !strings.Contains(string(log), "type=A") {
				t.Errorf("got %s", log)
			}
		})
	}
}

func TestEachWorkerLogsItsSettingsOnce(t *testing.T) {
	t.Parallel()
	q := newQueue(t, "A", "A", "C")
	var log strings.Builder // the handler serializes the writes
	q.configure = func(c *worker.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) }
	_, stop := q.start(q.serve(respond(200)), "types: [A, {name: B, max_attempts: 3}]", "types: [C], concurrency: 4, rate: 100/m, backoff: {base: 1s}, sla: {max_age: 1m}")
	q.await(3, `status = 'DONE'`)
	stop()
	for _, want := range []string{
		`msg="worker started" worker=w0 concurrency=1 timeout=1h max_attempts=5 retry_delay=30s,2m,8m,30m sla=5m types="A, B (max_attempts=3 retry_delay=30s)"`,
		`msg="worker started" worker=w1 concurrency=4 timeout=1h max_attempts=5 retry_delay="1s, doubling up to 1h" sla=1m rate=100/m types=C`,
	} {
		if strings.Count(log.String(), want) != 1 {
			t.Errorf("want one record with %s in:\n%s", want, &log)
		}
	}
}
