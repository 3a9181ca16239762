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
